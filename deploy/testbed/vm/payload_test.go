//go:build vm

package vm_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

const (
	root     = "../../.."
	siteName = "kiosc.example.org"
	// The versions of the two packages only need to be in order.
	released, current = "1.0.0", "1.0.1"
)

// payload is a directory with what an administrator copies to a server: the package, a certificate and images.
type payload struct {
	dir string
	ca  *x509.CertPool
}

func newPayload(t *testing.T) payload {
	t.Helper()
	p := payload{dir: t.TempDir()}
	program := os.Getenv("TESTBED_PROGRAM")
	require.NotEmpty(t, program, "run these tests with make vm-test")
	p.addPackage(t, root, program, current)
	for name, source := range map[string]string{"app": "vm/app", "appender": "apps/appender"} {
		local(t, "tar", "-cf", filepath.Join(p.dir, name+".tar"), "-C",
			filepath.Dir(testbed.Program(t, "kiosc/deploy/testbed/"+source)), name)
	}
	p.ca = p.addCertificate(t)
	return p
}

func (p payload) addPackage(t *testing.T, source, program, version string) {
	t.Helper()
	cmd := exec.Command(filepath.Join(source, "deploy/release/deb/package"), version, "amd64", program,
		filepath.Join(source, "LICENSE"), filepath.Join(p.dir, "kiosc_"+version+"_amd64.deb"))
	cmd.Env = append(os.Environ(), "SOURCE_DATE_EPOCH=1700000000", "DPKG_DEB_COMPRESSOR_TYPE=none")
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
}

// addLatestRelease adds the package of the latest release, with that release's units and maintainer scripts.
func (p payload) addLatestRelease(t *testing.T) {
	t.Helper()
	source := t.TempDir()
	local(t, "sh", "-c", `git -C "$1" archive "$2" deploy docs LICENSE | tar -x -C "$3"`, "sh", root,
		testbed.LatestRelease, source)
	p.addPackage(t, source, testbed.Earlier(t, testbed.LatestRelease), released)
}

// addCertificate issues the site's certificate from a new CA. The files are private to root, as openssl leaves a key.
func (p payload) addCertificate(t *testing.T) *x509.CertPool {
	t.Helper()
	issue := func(template, parent *x509.Certificate, signer *ecdsa.PrivateKey) (*x509.Certificate, *ecdsa.PrivateKey) {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		require.NoError(t, err)
		if parent == nil {
			parent, signer = template, key
		}
		template.NotBefore, template.NotAfter = time.Now().AddDate(0, 0, -1), time.Now().AddDate(0, 0, 89)
		der, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), signer)
		require.NoError(t, err)
		cert, err := x509.ParseCertificate(der)
		require.NoError(t, err)
		return cert, key
	}
	ca, caKey := issue(&x509.Certificate{Subject: pkix.Name{CommonName: "Test CA"}, IsCA: true,
		BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}, nil, nil)
	cert, key := issue(&x509.Certificate{DNSNames: []string{siteName}}, ca, caKey)
	der, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(t, err)
	for name, block := range map[string]*pem.Block{
		"fullchain.pem": {Type: "CERTIFICATE", Bytes: cert.Raw}, "key.pem": {Type: "PRIVATE KEY", Bytes: der},
	} {
		require.NoError(t, os.WriteFile(filepath.Join(p.dir, name), pem.EncodeToMemory(block), 0o600))
	}
	pool := x509.NewCertPool()
	pool.AddCert(ca)
	return pool
}

var shellBlock = regexp.MustCompile("(?s)```sh\n(.*?)```")

// manual returns the first command of a manual page that begins with prefix.
func manual(t *testing.T, page, prefix string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, "docs", page))
	require.NoError(t, err)
	for _, block := range shellBlock.FindAllStringSubmatch(string(text), -1) {
		for line := range strings.Lines(strings.ReplaceAll(block[1], "\\\n", "")) {
			if command, _, _ := strings.Cut(line, " #"); strings.HasPrefix(command, prefix) {
				return strings.ReplaceAll(strings.TrimSpace(command), "VERSION", current)
			}
		}
	}
	t.Fatalf("%s has no command that begins with %q", page, prefix)
	return ""
}
