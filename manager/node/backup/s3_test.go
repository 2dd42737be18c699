//go:build e2e

package backup_test

import (
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/blob/s3"
	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/deploy/testbed"
	"kiosc/manager/node/backup"
)

// site is a store with a bucket that several clusters use.
type site struct {
	*testbed.S3
	config s3.Config
}

func newSite(t *testing.T) *site {
	store := testbed.StartS3(t, "127.0.0.1", "backups")
	return &site{store, store.Config()}
}

// place is where a manager keeps its backups.
func (s *site) place(t *testing.T, address string, c s3.Config) backup.Remote {
	b, err := s3.New(address, c)
	require.NoError(t, err)
	return backup.Remote{Client: b, Through: filepath.Join(t.TempDir(), "backup")}
}

func TestRemote_OfTwoManagersAtOnce(t *testing.T) {
	s := newSite(t)
	race(t, func(int) backup.Destination { return s.place(t, "s3://backups/kiosc", s.config) })
}

// TestRemote_SaysWhatIsWrong has what an operator can get wrong, and nothing is left of any try.
func TestRemote_SaysWhatIsWrong(t *testing.T) {
	s := newSite(t)
	write := writer(t)
	nobody := "http://" + testbed.FreeAddr(t)
	for want, change := range map[string]func(*s3.Config){
		"No user exists with the provided access key ID": func(c *s3.Config) { c.AccessKey = "somebody" },
		"rejected the secret key for":                    func(c *s3.Config) { c.SecretKey = "x" },
		"is signed by an unknown authority":              func(c *s3.Config) { c.CAs = nil },
		"connection refused":                             func(c *s3.Config) { c.Endpoint = nobody },
	} {
		config := s.config
		change(&config)
		place := s.place(t, "s3://backups", config)
		_, err := place.Save(t.Context(), "x", passphrase, write)
		require.ErrorContains(t, err, want)
		require.Equal(t, fault.Unavailable, fault.CodeOf(err), "people see it")
		require.NoDirExists(t, place.Through)
	}
	_, err := s.place(t, "s3://nowhere", s.config).Save(t.Context(), "x", passphrase, write)
	require.EqualError(t, err, "The S3 store at "+s.Endpoint+" has no bucket nowhere. Create it, or specify another "+
		"bucket.")
	names, err := s.place(t, "s3://backups", s.config).Names(t.Context(), "")
	require.NoError(t, err)
	require.Empty(t, names)
}

// large writes backups of some megabytes that can't be compressed.
func large(t *testing.T) func(io.Writer) error {
	var all []state.Command
	random := rand.NewChaCha8([32]byte{1})
	for i := range 64 {
		sealed := make([]byte, 60<<10)
		random.Read(sealed)
		all = append(all, &state.JoinTokenSet{Role: strconv.Itoa(i), Hash: sealed})
	}
	return writer(t, all...)
}

// TestRemote_WithAStoreThatDies has the store end in the middle of an upload. Nothing of it is there afterwards, and
// the next one is.
func TestRemote_WithAStoreThatDies(t *testing.T) {
	s := newSite(t)
	write := large(t)
	line, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	var lines sync.WaitGroup
	lines.Go(func() {
		for {
			near, err := line.Accept()
			if err != nil {
				return
			}
			lines.Go(func() { s.dieDuring(near) })
		}
	})
	defer lines.Wait()
	defer line.Close()
	config := s.config
	config.Endpoint = "https://" + line.Addr().String()
	_, err = s.place(t, "s3://backups", config).Save(t.Context(), "first", passphrase, write)
	require.ErrorContains(t, err, "The S3 store at "+config.Endpoint+" cannot be used")
	s.Start()
	place := s.place(t, "s3://backups", s.config)
	names, err := place.Names(t.Context(), "")
	require.NoError(t, err)
	require.Empty(t, names)
	_, err = place.Save(t.Context(), "second", passphrase, write)
	require.NoError(t, err)
	copied, err := os.Create(filepath.Join(t.TempDir(), "copy"))
	require.NoError(t, err)
	defer copied.Close()
	require.NoError(t, place.Get(t.Context(), "second", copied))
	_, err = backup.Verify(copied.Name(), passphrase)
	require.NoError(t, err)
}

// dieDuring leads a connection to the store, which ends after a megabyte.
func (s *site) dieDuring(near net.Conn) {
	defer near.Close()
	far, err := net.DialTimeout("tcp", strings.TrimPrefix(s.Endpoint, "https://"), time.Minute)
	if err != nil {
		return
	}
	defer far.Close()
	var back sync.WaitGroup
	back.Go(func() { io.Copy(near, far) })
	if n, _ := io.CopyN(far, near, 1<<20); n == 1<<20 {
		s.Kill()
	}
	far.Close()
	back.Wait()
}

// TestRemote_WithAFullStore has a store whose disk has less room than a backup needs.
func TestRemote_WithAFullStore(t *testing.T) {
	s := newSite(t)
	testbed.MountDisk(t, filepath.Join(s.Dir, "small"), "1m")
	_, err := s.place(t, "s3://small", s.config).Save(t.Context(), "x", passphrase, large(t))
	require.ErrorContains(t, err, "has no space left for the bucket small")
}
