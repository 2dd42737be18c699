package testbed

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const ociType = "application/vnd.oci.image."

// MockRegistry is a read-only registry that the Docker hosts of a test can reach. Unlike a Registry, it can fail on
// demand. Its images run apps/bytesapp and have the tag 1.
type MockRegistry struct {
	// Addr is host:port, as in image names.
	Addr string
	// Layer is the archive with the images' only file, /app. It suits docker import.
	Layer string

	t       testing.TB
	content sync.Map // repository/tag or repository/digest → registryObject
	faults  sync.Map // repository → RegistryFault
}

// RegistryFault handles a request in place of the registry, and may pass it on.
type RegistryFault func(w http.ResponseWriter, r *http.Request, registry http.Handler)

type registryObject struct {
	mediaType, digest string
	body              []byte
}

// descriptor returns the JSON members that refer to the object.
func (o registryObject) descriptor() string {
	return fmt.Sprintf(`"mediaType":%q,"digest":%q,"size":%d`, o.mediaType, o.digest, len(o.body))
}

// MockRegistry starts an empty registry on the machines' network.
func (m *Machines) MockRegistry() *MockRegistry {
	m.Helper()
	listener, err := net.Listen("tcp", m.IP(Root)+":0")
	require.NoError(m, err)
	r := &MockRegistry{
		Addr:  listener.Addr().String(),
		Layer: archive(m, Program(m, "kiosc/deploy/testbed/apps/bytesapp"), "app"),
		t:     m.TB,
	}
	routes := http.NewServeMux()
	routes.HandleFunc("/v2/{$}", func(http.ResponseWriter, *http.Request) {})
	routes.HandleFunc("/v2/{repository}/", func(w http.ResponseWriter, req *http.Request) {
		value, _ := r.faults.Load(req.PathValue("repository"))
		if fault, _ := value.(RegistryFault); fault != nil {
			fault(w, req, http.HandlerFunc(r.serve))
			return
		}
		r.serve(w, req)
	})
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: routes}}
	server.Start()
	m.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	return r
}

// UseProgram makes later images run another Go program of this module.
func (r *MockRegistry) UseProgram(program string) {
	r.Layer = archive(r.t, Program(r.t, program), "app")
}

// Push points a repository's tag to a new image with the label "build", and returns the image's digest.
func (r *MockRegistry) Push(repository, build, architecture string) string {
	r.t.Helper()
	put := func(kind string, body []byte) registryObject {
		o := registryObject{ociType + kind, fmt.Sprintf("sha256:%x", sha256.Sum256(body)), body}
		r.content.Store(repository+"/"+o.digest, o)
		return o
	}
	files, err := os.ReadFile(r.Layer)
	require.NoError(r.t, err)
	platform := fmt.Sprintf(`"os":"linux","architecture":%q`, architecture)
	layer := put("layer.v1.tar", files)
	config := put("config.v1+json", fmt.Appendf(nil, `{%s,"config":{"Entrypoint":["/app"],"Labels":{"build":%q}},`+
		`"rootfs":{"type":"layers","diff_ids":[%q]}}`, platform, build, layer.digest))
	manifest := put("manifest.v1+json", fmt.Appendf(nil, `{"schemaVersion":2,"config":{%s},"layers":[{%s}]}`,
		config.descriptor(), layer.descriptor()))
	index := put("index.v1+json", fmt.Appendf(nil, `{"schemaVersion":2,"manifests":[{%s,"platform":{%s}}]}`,
		manifest.descriptor(), platform))
	r.content.Store(repository+"/1", index)
	return index.digest
}

// Delete removes an image by its digest, as a registry's garbage collection does.
func (r *MockRegistry) Delete(repository, digest string) { r.content.Delete(repository + "/" + digest) }

// SetFault routes a repository's requests through fault. Nil removes it.
func (r *MockRegistry) SetFault(repository string, fault RegistryFault) {
	r.faults.Store(repository, fault)
}

// RegistryError responds to every request with a status, and with an error code unless that is empty.
func RegistryError(status int, code string) RegistryFault {
	return func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		if code != "" {
			fmt.Fprintf(w, `{"errors":[{"code":%q}]}`, code)
		}
	}
}

func (r *MockRegistry) serve(w http.ResponseWriter, req *http.Request) {
	value, ok := r.content.Load(req.PathValue("repository") + "/" + path.Base(req.URL.Path))
	if !ok {
		RegistryError(http.StatusNotFound, "MANIFEST_UNKNOWN")(w, req, nil)
		return
	}
	o := value.(registryObject)
	w.Header().Set("Content-Type", o.mediaType)
	w.Header().Set("Docker-Content-Digest", o.digest)
	http.ServeContent(w, req, "", time.Time{}, bytes.NewReader(o.body))
}
