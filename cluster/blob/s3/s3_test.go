package s3_test

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/blob/s3"
	"kiosc/cluster/fault"
)

// put sends a small file to a store.
func put(t *testing.T, c s3.Config) error {
	t.Helper()
	c.AccessKey, c.SecretKey, c.Region = "kiosc", "the-secret", "here"
	b, err := s3.New("s3://backups/kiosc", c)
	require.NoError(t, err)
	return upload(t, b)
}

func upload(t *testing.T, b *s3.Client) error {
	t.Helper()
	f, err := os.Create(filepath.Join(t.TempDir(), "file"))
	require.NoError(t, err)
	defer f.Close()
	_, err = f.WriteString("content")
	require.NoError(t, err)
	return b.Put(t.Context(), "file", f)
}

// TestRefusals has what stores answer; what a real one does is in manager/node/backup.
func TestRefusals(t *testing.T) {
	for code, want := range map[string]string{
		"NoSuchBucket":          "has no bucket backups. Create it, or specify another bucket.",
		"InvalidAccessKeyId":    "does not recognize the access key kiosc.",
		"SignatureDoesNotMatch": "rejected the secret key for the access key kiosc.",
		"AccessDenied":          "denies the access key kiosc access to the bucket",
		"RequestTimeTooSkewed":  "has a clock that differs from this machine's. Synchronize both with NTP.",
		"ExpiredToken":          "rejects the session token.",
		"QuotaExceeded":         "has no space left for the bucket backups.",
		"MalformedACLError":     "rejected a request: why (MalformedACLError).",
	} {
		store := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, r.Body)
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprintf(w, "<Error><Code>%s</Code><Message>why</Message></Error>", code)
		}))
		err := put(t, s3.Config{Endpoint: store.URL})
		store.Close()
		var shown *fault.Error
		require.ErrorAs(t, err, &shown)
		require.Contains(t, shown.Message.String(), "The S3 store at "+store.URL+" "+want)
		require.NotContains(t, shown.Message.String(), "the-secret")
		require.Equal(t, code == "QuotaExceeded", shown.Code == fault.NoRoom, code)
	}
}

func TestASilentStoreIsGivenUp(t *testing.T) {
	store, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer store.Close() // it takes connections, and nothing more
	err = put(t, s3.Config{Endpoint: "http://" + store.Addr().String(), Silence: 50 * time.Millisecond})
	require.ErrorContains(t, err, "cannot be used: ")
	require.ErrorContains(t, err, "i/o timeout")
}

func TestNew_RefusesAddresses(t *testing.T) {
	for _, address := range []string{"s3://", "s3:///folder"} {
		_, err := s3.New(address, s3.Config{})
		require.ErrorContains(t, err, "the form s3://bucket/folder")
	}
	for _, endpoint := range []string{"s3.example.org", "https://s3.example.org/path", "ftp://s3.example.org"} {
		_, err := s3.New("s3://backups", s3.Config{Endpoint: endpoint})
		require.Equal(t, errors.New("the S3 endpoint must be a URL such as https://s3.example.org"), err)
	}
}
