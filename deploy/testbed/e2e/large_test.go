//go:build e2e

package e2e_test

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

type zeros struct{}

func (zeros) Read(p []byte) (int, error) { clear(p); return len(p), nil }

const (
	// counted is more than 32 bits can count: the length of a body is counted down while it passes.
	counted = 4 << 30
	// inChunks is for bodies of which each chunk is counted alone.
	inChunks = 64 << 20
)

// TestLargeBodies sends and fetches many GiB: through the front door by both protocols, and by each way to the app.
// Manager and agent are one process here.
func TestLargeBodies(t *testing.T) {
	t.Parallel()
	t.Run("HTTP/1.1 and sockets", func(t *testing.T) { passLargeBodies(t, counted, "KIOSC_HANDOVER=true") })
	// The full size takes minutes on this path, so TestSoak_LargeBodiesThroughTheTunnel sends it.
	t.Run("HTTP/2 and the tunnel", func(t *testing.T) { passLargeBodies(t, counted/16, throughTheTunnel...) })
}

var throughTheTunnel = []string{"KIOSC_TLS_SELF_SIGNED=true", "KIOSC_HANDOVER=false"}

func passLargeBodies(t *testing.T, largest int64, settings ...string) {
	const (
		growth = 32 << 20
		image  = "kiosc-e2e/bytes:1"
	)
	testbed.Image(t, image, "kiosc/deploy/testbed/apps/bytesapp")
	// The program collects garbage rarely, to be quick. Here its memory shall be what it uses.
	k := testbed.Start(t, append(settings, "GOGC=20")...)
	id := k.Create("Bytes", map[string]any{"repository": "kiosc-e2e/bytes", "tag": "1"})
	k.Act("start", id)
	k.WaitState(moment, id, "running")
	app := "/containers/proxy/" + id + "/"
	k.Wait(moment, "the app answers", func() bool {
		status, _ := k.Request(http.MethodGet, app+"?n=1", nil)
		return status == http.StatusOK
	})
	before := k.PeakMemory()
	client, site := http.Client{Timeout: 5 * time.Minute}, "http://"+k.Addr
	if k.TLS {
		client.Transport = &http.Transport{ForceAttemptHTTP2: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
		site = "https://" + k.Addr
	}
	ask := func(method, query string, body io.Reader, length int64) io.Reader {
		r, err := http.NewRequest(method, site+app+query, body)
		require.NoError(t, err)
		r.Header.Set("Authorization", "token "+k.Token)
		r.ContentLength = length
		answer, err := client.Do(r)
		require.NoError(t, err)
		t.Cleanup(func() { answer.Body.Close() })
		require.Equal(t, http.StatusOK, answer.StatusCode)
		require.Equal(t, k.TLS, answer.ProtoMajor == 2)
		return answer.Body
	}
	for size, length := range map[int64]int64{largest: largest, inChunks: -1} {
		began := time.Now()
		taken, err := io.ReadAll(ask(http.MethodPost, "", io.LimitReader(zeros{}, size), length))
		require.NoError(t, err)
		require.Equal(t, fmt.Sprint(size), string(taken))
		t.Logf("up, length %d: %s", length, time.Since(began))
	}
	for query, size := range map[string]int64{"?n=%d": largest, "?n=%d&chunked=1": inChunks} {
		began := time.Now()
		// in larger pieces than io.Discard itself would take
		n, err := io.CopyBuffer(struct{ io.Writer }{io.Discard}, ask(http.MethodGet, fmt.Sprintf(query, size), nil, 0),
			make([]byte, 1<<20))
		require.NoError(t, err)
		require.Equal(t, size, n)
		t.Logf("down, %s: %s", query, time.Since(began))
	}
	grown := k.PeakMemory() - before
	t.Logf("%d MiB before, and %d MiB more", before>>20, grown>>20)
	require.Less(t, grown, int64(growth))
}
