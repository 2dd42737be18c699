package envbuild

import (
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"strings"
	"sync"
)

// The relay's address is constant, because micromamba records URLs in the environment and keys its cache by them.
const (
	relayHost    = "127.0.0.1"
	relayAddress = relayHost + ":28043"
)

// startRelay serves the channels to micromamba inside the container. The builder thus keeps the credentials to itself,
// and knows exactly why a download has failed.
func (b *builder) startRelay() (stop func(), err error) {
	b.conda.channels = channelsOf(&b.Plan)
	listener, err := net.Listen("tcp", relayAddress)
	if err != nil {
		return nil, fmt.Errorf("starting the relay for Conda channels: %w", err)
	}
	server := http.Server{Handler: http.HandlerFunc(b.relay), ReadHeaderTimeout: connectTimeout}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) })
	return func() {
		server.Close()
		serving.Wait()
	}, nil
}

func (b *builder) relay(w http.ResponseWriter, r *http.Request) {
	for _, c := range b.conda.channels {
		if path, ok := strings.CutPrefix(r.URL.EscapedPath(), "/"+c.key+"/"); ok {
			b.forward(w, r, c, "/"+path)
			return
		}
	}
	http.NotFound(w, r)
}

func (b *builder) forward(w http.ResponseWriter, r *http.Request, c *channel, path string) {
	response, err := b.request(r.Context(), r.Method, c.repository, path, r.Header.Clone())
	if err != nil {
		// micromamba tries index formats that a mirror need not have, and some mirrors refuse unknown paths.
		if r.Context().Err() == nil && r.Method == http.MethodGet && !strings.Contains(path, "shards") {
			b.conda.downloadError.Store(&err)
		}
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusNotFound && isArchive(path) {
		err = c.lacks(path)
		b.conda.downloadError.Store(&err)
	}
	maps.Copy(w.Header(), response.Header)
	w.WriteHeader(response.StatusCode)
	if _, err := io.Copy(w, response.Body); err != nil && r.Context().Err() == nil {
		err = c.failure(err)
		b.conda.downloadError.Store(&err)
		panic(http.ErrAbortHandler) // or a part would pass for the file
	}
}

func isArchive(path string) bool {
	return strings.HasSuffix(path, ".conda") || strings.HasSuffix(path, ".tar.bz2")
}
