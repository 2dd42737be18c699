package api_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gofiber/fiber/v2"
	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp"

	"kiosc/cluster/oci"
	"kiosc/cluster/state"
	"kiosc/cluster/versionarchive/archivetest"
	"kiosc/manager/auth"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
	"kiosc/manager/web/incoming"
)

const (
	uploadType = "multipart/form-data; boundary=BOUNDARY"
	uploadHead = "--BOUNDARY\r\nContent-Disposition: form-data; name=\"name\"\r\n\r\nv1\r\n" +
		"--BOUNDARY\r\nContent-Disposition: form-data; name=\"file\"; filename=\"app.R\"\r\n\r\n"
	uploadTail = "\r\n--BOUNDARY--\r\n"
)

func TestUploads_ThreeStalledUsersCannotHoldEverySlot(t *testing.T) {
	content := string(archivetest.Archive(t)) // the other kinds accept any content
	layer := oci.BlobOf([]byte(content))
	for name, kind := range map[string]struct {
		path    string // with the project's ID
		perUser int
		queued  bool // further uploads wait instead of getting 429
		status  int
	}{
		"code":    {path: "/files/api/bundles/upload/%s", perUser: 4, status: http.StatusOK},
		"image":   {path: "/files/api/image-blob/%s/" + layer.Digest, perUser: 16, status: http.StatusNoContent},
		"file":    {path: "/files/api/file/list-create/%s", perUser: 3, queued: true, status: http.StatusCreated},
		"volume":  {path: "/volumes/api/import/%s/data", perUser: 4, status: http.StatusAccepted},
		"version": {path: "/containers/api/versions/import/%s", perUser: 3, status: http.StatusCreated},
	} {
		t.Run(name, func(t *testing.T) {
			hosts := new(managertest.VolumeHosts)
			s := newSiteWith(t, service.Config{Transfers: hosts, Snapshots: hosts})
			hosts.Site = s.Site
			s.AddHost("docker-2")
			app := managertest.NewApp(s.api.ErrorHandler(fiber.DefaultErrorHandler))
			s.api.Register(app)
			server := incoming.Server(app)
			var paths []string
			for i := range 5 {
				project := state.Project{ID: uuid.NewString(), Title: fmt.Sprint("Study ", i), Type: state.TypeProject}
				s.Do(&state.ProjectCreated{Owner: s.Users["owner"], Project: project})
				_, err := s.Service.Images.StartPush(t.Context(), auth.Operator(), project.ID, "app", []oci.Blob{layer})
				require.NoError(t, err)
				paths = append(paths, fmt.Sprintf(kind.path, project.ID))
			}
			stallAll := func(token string) (ends []func()) {
				for _, path := range paths {
					for !kind.queued || len(ends) < kind.perUser {
						end, admitted := stallUpload(t, server, path, token, content[:16])
						if !admitted {
							break
						}
						ends = append(ends, end)
					}
					if kind.queued {
						break
					}
				}
				return ends
			}
			var tokens []string
			for _, user := range []string{"ada", "bob", "cyd"} {
				tokens = append(tokens, s.Token(s.User(user, true).ID, state.ScopeAll, ""))
			}
			first := stallAll(tokens[0])
			require.Len(t, first, kind.perUser)
			stallAll(tokens[1])
			stallAll(tokens[2])

			got := s.as("root").and("Content-Type", uploadType).send("POST", paths[0], uploadHead+content+uploadTail)
			require.Equal(t, kind.status, got.status, got.body)

			for _, end := range first {
				end()
			}
			paths = paths[1:] // the first project now has a volume
			require.Greater(t, len(stallAll(tokens[0])), 1, "interrupted uploads release their slots")
		})
	}
}

// stallUpload sends the beginning of a file, and reports whether the upload got a slot. The connection has no buffer,
// so the later writes succeed only if the handler reads the file. end interrupts the upload and waits for the handler.
func stallUpload(t *testing.T, server *fasthttp.Server, path, token, beginning string) (end func(), admitted bool) {
	t.Helper()
	conn, served := net.Pipe()
	require.NoError(t, conn.SetDeadline(time.Now().Add(managertest.Patience)))
	var running sync.WaitGroup
	end = func() {
		conn.Close()
		running.Wait()
	}
	t.Cleanup(end)
	status := make(chan int, 1)
	running.Go(func() { _ = server.ServeConn(served) }) // fails, because the request is incomplete
	running.Go(func() {
		defer close(status)
		defer conn.Close()
		if response, err := http.ReadResponse(bufio.NewReader(conn), nil); err == nil {
			status <- response.StatusCode
		}
	})
	_, err := fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: kiosc\r\nAuthorization: token %s\r\nContent-Type: %s\r\n"+
		"Transfer-Encoding: chunked\r\n\r\n", path, token, uploadType)
	require.NoError(t, err)
	body := httputil.NewChunkedWriter(conn)
	for _, chunk := range append([]string{uploadHead}, strings.Split(beginning, "")...) {
		if _, err := io.WriteString(body, chunk); err != nil {
			require.Equal(t, http.StatusTooManyRequests, <-status)
			return end, false
		}
	}
	return end, true
}
