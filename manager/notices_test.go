package manager_test

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/manager"
	"kiosc/manager/service/notices"
)

// receiver is what the webhook leads to. It takes no notices until it is open.
type receiver struct {
	*httptest.Server
	open  atomic.Bool
	asked chan string // ids of all that were posted
}

func newReceiver(t *testing.T) *receiver {
	r := &receiver{asked: make(chan string, 1000)}
	r.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		if !r.open.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		r.asked <- request.Header.Get("Webhook-Id")
	}))
	t.Cleanup(r.Close)
	return r
}

func (r *receiver) use(cfg *manager.Config) {
	cfg.Webhook = notices.WebhookConfig{URL: r.URL, Secret: []byte("secret")}
}

// next is the id of the next notice that is posted.
func (r *receiver) next(t *testing.T) string {
	t.Helper()
	select {
	case id := <-r.asked:
		return id
	case <-time.After(soon):
		require.FailNow(t, "no notice is posted")
		return ""
	}
}
