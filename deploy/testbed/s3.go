package testbed

import (
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/blob/s3"
)

const versityVersion = "v1.8.0"

// S3 is a store with the interface of Amazon's: Versity's gateway, which keeps files in a directory. It speaks TLS.
type S3 struct {
	testing.TB
	// Endpoint is its address, and CAFile has who has signed its certificate.
	Endpoint, CAFile string
	// AccessKey and SecretKey are those of its administrator.
	AccessKey, SecretKey string
	// Dir has a directory for each bucket.
	Dir string

	addr    string
	command func() *exec.Cmd
	process process
}

func s3Program(t testing.TB) string {
	return filepath.Join(install(t, "github.com/versity/versitygw/cmd/", versityVersion, "versitygw"), "versitygw")
}

// S3Image creates a Docker image of the server, and returns the name of the published image that it stands in for.
func S3Image(t testing.TB, name string) (published string) {
	t.Helper()
	link := filepath.Join(t.TempDir(), "versitygw") // the archive is written beside it
	require.NoError(t, os.Symlink(s3Program(t), link))
	docker(t, "import", "--change", `ENTRYPOINT ["/versitygw"]`, archive(t, link, "versitygw"), name)
	t.Cleanup(func() { docker(t, "rmi", "-f", name) })
	return "versity/versitygw:" + versityVersion
}

// StartS3 starts one with a bucket until the end of the test, at an address of this machine.
func StartS3(t testing.TB, host, bucket string) *S3 {
	t.Helper()
	program := s3Program(t)
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	addr := net.JoinHostPort(host, strings.Split(FreeAddr(t), ":")[1])
	s := &S3{
		TB:        t,
		Endpoint:  "https://" + addr,
		CAFile:    at("cert.pem"),
		AccessKey: "kiosc",
		SecretKey: "the-secret-of-the-store",
		Dir:       at("files"),
		addr:      addr,
		process:   process{t: t, name: "versitygw", out: at("out")},
	}
	cert, key := MakeCertificate(t, host)
	require.NoError(t, os.WriteFile(s.CAFile, cert, 0o600))
	require.NoError(t, os.WriteFile(at("key.pem"), key, 0o600))
	require.NoError(t, os.MkdirAll(filepath.Join(s.Dir, bucket), 0o700))
	require.NoError(t, os.Mkdir(at("about"), 0o700))
	s.command = func() *exec.Cmd {
		return exec.Command(program, "--port", addr, "--access", s.AccessKey, "--secret",
			s.SecretKey, "--cert", s.CAFile, "--key", at("key.pem"), "posix", "--sidecar", at("about"), s.Dir)
	}
	t.Cleanup(func() {
		s.Kill()
		if t.Failed() {
			fmt.Fprintf(t.Output(), "the S3 store wrote:\n%s\n", s.process.tail())
		}
	})
	s.Start()
	return s
}

// Config returns the settings of a client.
func (s *S3) Config() s3.Config {
	pem, err := os.ReadFile(s.CAFile)
	require.NoError(s, err)
	roots := x509.NewCertPool()
	require.True(s, roots.AppendCertsFromPEM(pem))
	return s3.Config{Endpoint: s.Endpoint, AccessKey: s.AccessKey, SecretKey: s.SecretKey, CAs: roots}
}

// Kill ends it as a power failure would.
func (s *S3) Kill() { s.process.kill() }

// Start starts it again, with all that it has.
func (s *S3) Start() {
	s.Helper()
	s.process.start(s.command())
	s.process.waitFor(func() bool { return answers(s.addr) })
}
