package manager_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/blob/s3"
	"kiosc/manager"
)

// Another manager claims the new store after this one has found it empty, and before its first write arrives.
func TestStore_KeepsAMarkerThatWasClaimedDuringItsCreation(t *testing.T) {
	t.Parallel()
	const marker = "/kiosc/kiosc-store.json"
	var mu sync.Mutex
	var claimed []byte
	objects := make(map[string][]byte)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		mu.Lock()
		defer mu.Unlock()
		data, exists := objects[r.URL.Path]
		switch {
		case r.Method == http.MethodPut:
			if claimed == nil {
				claimed = bytes.Replace(body, []byte(`"unused"`), []byte(`"claimed"`), 1)
				objects[marker] = claimed
			}
			objects[r.URL.Path] = body
		case r.Method == http.MethodDelete:
			delete(objects, r.URL.Path)
			w.WriteHeader(http.StatusNoContent)
		case strings.Trim(r.URL.Path, "/") == "kiosc":
			fmt.Fprint(w, "<ListBucketResult></ListBucketResult>")
		case exists:
			http.ServeContent(w, r, "", time.Now(), bytes.NewReader(data))
		default:
			http.Error(w, "<Error><Code>NoSuchKey</Code></Error>", http.StatusNotFound)
		}
	}))
	t.Cleanup(server.Close)
	n := startStore(t, func(cfg *manager.Config) {
		cfg.Store.Location = "s3://kiosc"
		cfg.Store.S3 = s3.Config{Endpoint: server.URL, Region: "here", AccessKey: "kiosc", SecretKey: "secret"}
	})
	require.NoError(t, putNote(n.content(), "kept"))
	n.requireNote("kept")
	mu.Lock()
	defer mu.Unlock()
	require.Contains(t, string(objects[marker]), `"id":"claimed"`)
}
