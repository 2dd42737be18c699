package client_test

import (
	"context"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/manager/client"
	"kiosc/manager/managertest"
)

func TestRequest_InvalidInputIsNotSent(t *testing.T) {
	c := mock(t, client.Config{}, func(http.ResponseWriter, *http.Request) { t.Error("a request was sent") })
	_, err := c.DockerHost(t.Context(), "")
	require.EqualError(t, err, "the node must not be empty")
	_, err = c.CreateSiteTemplate(t.Context(), client.SpecInput{Labels: client.Set(map[string]string{"a": "J\xf6rg"})})
	require.Equal(t, &client.InvalidTextError{Field: "labels"}, err)
}

func TestRequest_NoResponse(t *testing.T) {
	c := mock(t, client.Config{Timeout: 20 * time.Millisecond}, func(_ http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
	})
	_, download := c.DownloadFile(t.Context(), "id")
	_, upload := c.ReplaceFileContent(t.Context(), "id", "name", strings.NewReader("content"))
	for _, err := range []error{c.Health(t.Context()), download, upload} {
		require.ErrorAs(t, err, new(*client.TimeoutError))
	}
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, c.Health(canceled), context.Canceled)
}

func TestRequest_NoManager(t *testing.T) {
	err := connect(t, client.Config{Socket: filepath.Join(t.TempDir(), "s")}).Health(t.Context())
	require.ErrorAs(t, err, new(*client.ConnectionError))
	require.True(t, client.IsTemporary(err))
}

func TestDownload_Stalls(t *testing.T) {
	const idle = 500 * time.Millisecond
	more := make(chan struct{})
	c := mock(t, client.Config{IdleTimeout: idle}, func(w http.ResponseWriter, r *http.Request) {
		for {
			io.WriteString(w, "x")
			w.(http.Flusher).Flush()
			select {
			case <-more:
			case <-r.Context().Done():
				return
			}
		}
	})
	body := must(c.DownloadFile(t.Context(), "id"))(t)
	defer body.Close()
	must(body.Read(make([]byte, 1)))(t)
	time.Sleep(2 * idle) // a slow reader must not trigger the timeout
	select {
	case more <- struct{}{}:
	case <-time.After(managertest.Patience):
		t.Fatal("the download was canceled between reads")
	}
	rest, err := io.ReadAll(body)
	require.Equal(t, "x", string(rest))
	require.EqualError(t, err, "no data received from the manager for 500ms")
}

func TestDownload_Truncated(t *testing.T) {
	c := mock(t, client.Config{}, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Length", "10")
		io.WriteString(w, "half")
	})
	body := must(c.Backup(t.Context(), client.BackupInput{}))(t)
	defer body.Close()
	_, err := io.ReadAll(body)
	require.ErrorIs(t, err, io.ErrUnexpectedEOF)
}
