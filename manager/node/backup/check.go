package backup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"kiosc/cluster/state"
)

// Unopened are the places of secrets that the key of a backup doesn't open. Everything else can be restored.
type Unopened []string

func (u Unopened) Error() string {
	return fmt.Sprintf("its key cannot decrypt %d of its secrets: %s", len(u), strings.Join(u, "; "))
}

var errNoCA = errors.New("its key cannot decrypt the key of the cluster's certificate authority, so it cannot be " +
	"restored")

// Verify checks a backup's checksum and, with its passphrase, that everything in it can be restored. The error is
// Unopened if only some secrets cannot.
func Verify(path, passphrase string) (Header, error) {
	f, err := os.Open(path)
	if err != nil {
		return Header{}, fmt.Errorf("opening the backup: %w", err)
	}
	defer f.Close()
	return VerifyFile(f, Passphrase{Text: passphrase})
}

// VerifyFile is Verify for an open file.
func VerifyFile(f *os.File, p Passphrase) (Header, error) {
	b, err := read(f)
	if err != nil {
		return Header{}, err
	}
	if b.Encrypted && p.Text == "" {
		return b.Header, nil
	}
	c, err := b.open(p, filepath.Dir(f.Name()))
	if err != nil {
		return b.Header, err
	}
	return b.Header, c.check(b.ClusterID)
}

// check reads all records and, if there are keys, opens every secret.
func (c *contents) check(clusterID string) error {
	var unopened Unopened
	inspection := state.Inspection{Sealed: func(v state.SealedValue) {
		if c.keys == nil {
			return
		}
		if _, err := c.keys.Open(v.Sealed, v.Context); err != nil {
			unopened = append(unopened, strings.ReplaceAll(v.Context, "\x00", " "))
		}
	}}
	switch err := c.records(inspection.Visit); {
	case err != nil:
		return err
	case inspection.ClusterID != clusterID:
		return errors.New("its state belongs to a different cluster than its header names")
	case slices.Contains(unopened, state.CAContext):
		return errNoCA
	case len(unopened) > 0:
		return unopened
	}
	return nil
}
