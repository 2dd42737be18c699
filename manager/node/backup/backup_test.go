package backup_test

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/pki"
	"kiosc/cluster/state"
	"kiosc/manager/node/backup"
)

// withFiles returns the commands that create a project with small files, whose IDs are f0, f1 and so on.
func withFiles(contents ...[]byte) []state.Command {
	all := []state.Command{
		&state.UserCreated{User: state.User{ID: "u1", Name: "ana", Active: true}},
		&state.ProjectCreated{Owner: "u1", Project: state.Project{ID: "p1", Title: "Cohort", Type: state.TypeProject}},
	}
	for i, content := range contents {
		id, hash := fmt.Sprint("f", i), sha256.Sum256(content)
		all = append(all,
			&state.ChunkUploaded{Upload: id, Project: "p1", User: "u1", Data: content,
				Limits: state.FileLimits{File: 1 << 20, Site: 1 << 30}},
			&state.FileAdded{
				File:    state.File{ID: id, Project: "p1", Name: id, Owner: "u1", ContentType: "text/csv"},
				Content: state.UploadedContent{Upload: id, Size: int64(len(content)), Hash: hash[:], Chunks: 1},
			})
	}
	return all
}

// split returns everything before a backup's payload, and the payload, as docs/internals/backup-format.md describes
// them.
func split(t *testing.T, commands ...state.Command) (head, payload []byte) {
	var out bytes.Buffer
	require.NoError(t, writer(t, commands...)(&out))
	raw := out.Bytes()
	start := 14 + binary.BigEndian.Uint32(raw[10:])
	return raw[:start], raw[start : len(raw)-sha256.Size]
}

// join writes a backup file with a correct checksum.
func join(t *testing.T, parts ...[]byte) string {
	raw := slices.Concat(parts...)
	sum := sha256.Sum256(raw)
	path := filepath.Join(t.TempDir(), "kiosc.backup")
	require.NoError(t, os.WriteFile(path, append(raw, sum[:]...), 0o600))
	return path
}

func TestWrite_EncryptsLiveRecordsOnly(t *testing.T) {
	live, deleted := []byte("live,patient\n"), []byte("deleted,patient\n")
	head, payload := split(t, append(withFiles(live, bytes.Repeat(deleted, 10_000)), &state.FileRemoved{ID: "f1"})...)
	identity, err := age.NewScryptIdentity(passphrase)
	require.NoError(t, err)
	packed, err := age.Decrypt(bytes.NewReader(payload), identity)
	require.NoError(t, err)
	unpacked, err := zstd.NewReader(packed)
	require.NoError(t, err)
	defer unpacked.Close()
	plain, err := io.ReadAll(unpacked)
	require.NoError(t, err)
	require.Equal(t, 1, bytes.Count(plain, live))
	require.Zero(t, bytes.Count(plain, deleted))
	require.NotContains(t, string(head), "key")
}

func TestVerify_IgnoresInvisibleDifferencesInThePassphrase(t *testing.T) {
	store, err := state.Open(filepath.Join(t.TempDir(), "state.db"))
	require.NoError(t, err)
	defer store.Close()
	_, err = backup.Save(filepath.Join(t.TempDir(), "kiosc.backup"), "several w\u00f6rds\t", func(w io.Writer) error {
		return backup.Write(w, store, backup.Header{}, pki.Keys{make([]byte, 32)}, "\ufeffseveral wo\u0308rds \n ")
	})
	require.NoError(t, err)
}

func TestVerify_NeedsNoDiskSpace(t *testing.T) {
	head, payload := split(t)
	path := join(t, head, payload)
	f, err := os.Open(path)
	require.NoError(t, err)
	defer f.Close()
	t.Setenv("TMPDIR", filepath.Dir(path))
	require.NoError(t, os.RemoveAll(filepath.Dir(path)))
	h, err := backup.VerifyFile(f, backup.Passphrase{Text: passphrase})
	require.NoError(t, err)
	require.True(t, h.Encrypted)
}

func TestVerify_DetectsChangesBehindACorrectChecksum(t *testing.T) {
	noise := make([]byte, 200<<10) // several of age's chunks
	rand.Read(noise)
	head, payload := split(t, withFiles(noise)...)
	flipped := bytes.Clone(payload)
	flipped[len(flipped)-1] ^= 1
	cost := bytes.Split(payload, []byte("\n"))[1]
	costly := slices.Concat(cost[:bytes.LastIndexByte(cost, ' ')], []byte(" 30"))
	for name, path := range map[string]string{
		"header":      join(t, bytes.Replace(head, []byte(`"term":0`), []byte(`"term":9`), 1), payload),
		"last byte":   join(t, head, flipped),
		"truncated":   join(t, head, payload[:len(payload)*3/4]),
		"work factor": join(t, head, bytes.Replace(payload, cost, costly, 1)),
	} {
		_, err := backup.Verify(path, passphrase)
		require.ErrorContains(t, err, "damaged or was modified", name)
	}

	dir := t.TempDir()
	_, err := backup.Restore(t.Context(),
		backup.RestoreOptions{File: join(t, head, flipped), DataDir: dir, Passphrase: passphrase})
	require.ErrorContains(t, err, "damaged or was modified")
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, left)
}
