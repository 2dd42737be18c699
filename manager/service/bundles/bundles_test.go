package bundles_test

import (
	"archive/tar"
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"
	"testing/fstest"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/blob"
	"kiosc/cluster/bundle"
	"kiosc/cluster/fault"
	"kiosc/cluster/oci"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/control/bundlestore"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
	"kiosc/manager/service/bundles"
)

type site struct{ *managertest.Site }

func newSite(t *testing.T) site {
	s := managertest.New(t, service.Config{})
	s.Fill()
	return site{s}
}

// changes returns the plan of a folder, and the stream that the plan asks for.
func (s site) changes(project, base string, dir fstest.MapFS) (bundles.Plan, []byte) {
	folder, err := bundle.Scan(dir)
	require.NoError(s.T, err)
	index := folder.Index.Encode()
	p, err := s.Service.Bundles.Plan(s.T.Context(), auth.Operator(), project, base, bytes.NewReader(index))
	require.NoError(s.T, err)
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	add := func(name string, content []byte) {
		require.NoError(s.T, w.WriteHeader(&tar.Header{Name: name, Size: int64(len(content))}))
		_, err := w.Write(content)
		require.NoError(s.T, err)
	}
	add("index.json", index)
	for _, f := range p.Missing {
		add(f.Path, dir[f.Path].Data)
	}
	require.NoError(s.T, w.Close())
	return p, out.Bytes()
}

func (s site) upload(base string, stream io.Reader) (bundles.Code, error) {
	return s.Service.Bundles.UploadChanges(s.T.Context(), auth.Operator(), s.Project, base, stream)
}

func (s site) storedBytes() (size int64) {
	require.NoError(s.T, s.Content.List(s.T.Context(), "", func(i blob.Info) error { size += i.Size; return nil }))
	return size
}

func (s site) bundleIDs() (ids []string) {
	s.View(func(tx *state.Tx) error {
		return tx.EachBundle("", func(b state.Bundle) bool { ids = append(ids, b.ID); return true })
	})
	return ids
}

func sentence(t *testing.T, err error) string {
	var invalid *fault.Error
	require.ErrorAs(t, err, &invalid)
	return invalid.Sentence().String()
}

func randomBytes(size int64) io.Reader { return io.LimitReader(rand.NewChaCha8([32]byte{}), size) }

func sampleFolder() fstest.MapFS {
	data, _ := io.ReadAll(randomBytes(5 << 20))
	return fstest.MapFS{"app.R": {Data: []byte("one")}, "data/cells.rds": {Data: data}, "R/util.R": {Data: []byte("f")},
		"empty": {}, "run.sh": {Data: []byte("#!"), Mode: 0o755}}
}

func TestUpload_SendsAndStoresOnlyWhatChanged(t *testing.T) {
	s, dir := newSite(t), sampleFolder()
	_, stream := s.changes(s.Project, "", dir)
	first, err := s.upload("", bytes.NewReader(stream))
	require.NoError(t, err)
	p, _ := s.changes(s.Project, first.ID, dir)
	require.Equal(t, bundles.Plan{ID: first.ID, Exists: true}, p)

	dir["app.R"].Data, dir["R/moved.R"] = []byte("two"), dir["R/util.R"]
	delete(dir, "R/util.R")
	before := s.storedBytes()
	p, stream = s.changes(s.Project, first.ID, dir)
	require.Len(t, p.Missing, 1)
	require.Len(t, p.Changes, 3)
	second, err := s.upload(first.ID, bytes.NewReader(stream))
	require.NoError(t, err)
	require.Less(t, s.storedBytes()-before, int64(16<<10))

	// The download is the same folder again.
	body, err := s.Service.Bundles.Download(t.Context(), auth.Operator(), s.Project, second.ID)
	require.NoError(t, err)
	defer body.Close()
	u, err := s.Service.Bundles.NewUpload(auth.Operator(), s.Project)
	require.NoError(t, err)
	defer u.Close()
	require.NoError(t, u.Add("Atlas.ZIP", body))
	done, err := u.Finish(t.Context())
	require.NoError(t, err)
	require.Equal(t, []any{p.ID, second.Parts, "Atlas"}, []any{done.ID, done.Parts, done.Name})
}

func TestUpload_InterruptedOrWrongChangesNothing(t *testing.T) {
	s := newSite(t)
	_, stream := s.changes(s.Project, "", sampleFolder())
	altered := bytes.Replace(stream, []byte("one"), []byte("two"), 1)
	for _, r := range []io.Reader{bytes.NewReader(nil), bytes.NewReader(stream[:600]), bytes.NewReader(stream[:1<<20]),
		bytes.NewReader(stream[:len(stream)-2048]), bytes.NewReader(altered),
		io.MultiReader(bytes.NewReader(stream[:1<<20]), iotest.ErrReader(io.ErrClosedPipe))} {
		_, err := s.upload("", r)
		require.Contains(t, []fault.Code{fault.Invalid, fault.Conflict}, fault.CodeOf(err), err)
	}
	require.Empty(t, s.bundleIDs())
	require.Zero(t, s.storedBytes())
}

func TestUpload_CannotUseAnotherProjectsContent(t *testing.T) {
	s, dir := newSite(t), fstest.MapFS{"index.html": {Data: []byte("results")}}
	s.Do(&state.ProjectCreated{Project: state.Project{ID: "other", Title: "Other", Type: state.TypeProject},
		Owner: s.Users["owner"]})
	theirs := s.UploadCode("other", "index.html", "results")
	_, indexOnly := s.changes("other", theirs, dir)

	p, _ := s.changes(s.Project, theirs, dir)
	require.False(t, p.Exists)
	require.Len(t, p.Missing, 1)
	_, err := s.upload(theirs, bytes.NewReader(indexOnly))
	require.ErrorContains(t, err, "missing from the upload")
	_, err = s.Service.Bundles.Code(t.Context(), auth.Operator(), s.Project, theirs)
	require.Equal(t, fault.NotFound, fault.CodeOf(err))
}

func TestUpload_RestoresLostBlobs(t *testing.T) {
	s, dir := newSite(t), fstest.MapFS{"index.html": {Data: []byte("results")}}
	code, err := s.Service.Bundles.Code(t.Context(), auth.Operator(), s.Project, s.UploadCode(s.Project, "index.html", "results"))
	require.NoError(t, err)
	require.NoError(t, s.Content.Delete(t.Context(), oci.Key(code.Parts[0].Digest)))
	p, stream := s.changes(s.Project, code.ID, dir)
	require.False(t, p.Exists)
	_, err = s.upload(code.ID, bytes.NewReader(stream))
	require.NoError(t, err)
	content, err := s.Bundles.ReadFile(t.Context(), &code.Bundle, code.Entries, "index.html", 100)
	require.NoError(t, err)
	require.Equal(t, "results", string(content))
}

func TestUpload_OfAllFilesRepairsDamagedBlobs(t *testing.T) {
	s, dir := newSite(t), fstest.MapFS{"index.html": {Data: []byte("results")}}
	_, stream := s.changes(s.Project, "", dir)
	code, err := s.upload("", bytes.NewReader(stream))
	require.NoError(t, err)
	for _, b := range code.Blobs() {
		require.NoError(t, s.Content.Put(t.Context(), oci.Key(b.Digest), randomBytes(b.Size), b.Size))
	}
	_, stream = s.changes(s.Project, code.ID, dir)
	_, err = s.upload(code.ID, bytes.NewReader(stream))
	require.NoError(t, err)
	content, err := s.Bundles.ReadFile(t.Context(), &code.Bundle, code.Entries, "index.html", 100)
	require.NoError(t, err)
	require.Equal(t, "results", string(content))
}

func TestUpload_CountsTowardsTheQuota(t *testing.T) {
	s := newSite(t)
	s.Do(&state.QuotaSet{Project: s.Project, Quota: state.Quota{ImageBytes: new(int64(1 << 20))}})
	_, stream := s.changes(s.Project, "", sampleFolder())
	_, err := s.upload("", bytes.NewReader(stream))
	require.ErrorContains(t, err, "quota")
	require.Zero(t, s.storedBytes())
}

func TestUpload_MemoryDoesNotGrowWithSize(t *testing.T) {
	s := newSite(t)
	allocated := func(size int64) uint64 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		u, err := s.Service.Bundles.NewUpload(auth.Operator(), s.Project)
		require.NoError(t, err)
		defer u.Close()
		require.NoError(t, u.Add("report.html", randomBytes(size)))
		done, err := u.Finish(t.Context())
		require.NoError(t, err)
		require.Greater(t, done.Size(), size)
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}
	require.Less(t, allocated(48<<20), allocated(1<<10)+8<<20)
}

func TestUpload_LimitsConcurrencyAndFormats(t *testing.T) {
	s := newSite(t)
	var last *bundles.Upload
	for range 4 {
		u, err := s.Service.Bundles.NewUpload(auth.Operator(), s.Project)
		require.NoError(t, err)
		defer u.Close()
		last = u
	}
	_, err := s.Service.Bundles.NewUpload(auth.Operator(), s.Project)
	require.Equal(t, fault.TooMany, fault.CodeOf(err))
	require.NoError(t, last.Add("app.tar.gz", strings.NewReader("x")))
	_, err = last.Finish(t.Context())
	require.Contains(t, sentence(t, err), "upload a zip file or the folder")
	require.Contains(t, sentence(t, bundles.CheckLength(3<<30)), "up to 2 GiB")
}

func TestUploadArchive_NamesTheFileBeyondTheLimit(t *testing.T) {
	s := newSite(t)
	var stream bytes.Buffer
	require.NoError(t, tar.NewWriter(&stream).WriteHeader(&tar.Header{Name: "raw/reads.bam", Size: 3 << 30}))
	_, err := s.Service.Bundles.UploadArchive(t.Context(), auth.Operator(), s.Project, &stream, nil)
	require.Contains(t, sentence(t, err), "raw/reads.bam")
}

func TestBundle_RevisionsKeepTheirCode(t *testing.T) {
	s := newSite(t)
	id := s.Running("App")
	one, two := s.UploadCode(s.Project, "a", "1"), s.UploadCode(s.Project, "a", "2")
	unused := s.UploadCode(s.Project, "a", "3")
	for _, code := range []string{one, two} {
		s.Edit(id, func(app *spec.Spec) { app.Bundle, app.BundlePath = code, "/srv/app" })
	}
	c, _ := s.Read(id)
	require.True(t, c.Status().Pending(), "new code needs a restart")
	c.Spec().Bundle = oci.BlobOf(nil).Digest
	_, err := s.Node.Node.Propose(t.Context(),
		&state.ContainerUpdated{Container: id, Spec: *c.Spec(), Seen: c.Container.ModifiedAt})
	require.Contains(t, sentence(t, err), "no such code")

	s.Do(&state.BundlesExpired{Project: s.Project, At: time.Now()})
	require.ElementsMatch(t, []string{one, two, unused}, s.bundleIDs())
	later := time.Now().Add(3 * state.UnusedBundleLife)
	s.Do(&state.BundlesExpired{Project: s.Project, At: later})
	require.ElementsMatch(t, []string{one, two}, s.bundleIDs())
	collect := func(keepSince time.Time) any {
		return s.Do(&state.ImageBlobsCondemned{Digests: []string{one, two, unused}, KeepSince: keepSince, At: later})
	}
	require.Empty(t, collect(later.Add(-time.Hour)), "a backup still refers to it")
	require.Equal(t, []string{unused}, collect(later.Add(time.Hour)))
}

func TestUpload_ReadsNoMoreThanItsIndexAllows(t *testing.T) {
	s := newSite(t)
	_, stream := s.changes(s.Project, "", fstest.MapFS{"index.html": {Data: []byte("results")}})
	var padded, extended bytes.Buffer
	require.NoError(t, tar.NewWriter(&padded).WriteHeader(&tar.Header{Name: "index.json", Size: 1 << 32}))
	padded.Write(stream[512:1024])
	// A tar reader skips any number of extended headers, and they compress to almost nothing.
	require.NoError(t, tar.NewWriter(&extended).WriteHeader(&tar.Header{Name: "a", Format: tar.FormatPAX,
		PAXRecords: map[string]string{"comment": strings.Repeat("x", 500_000)}}))
	headers := bytes.Repeat(extended.Bytes()[:extended.Len()-512], 50)
	for _, start := range [][]byte{padded.Bytes(), nil, stream[:1024]} {
		rest := bytes.NewReader(headers)
		_, err := s.upload("", io.MultiReader(bytes.NewReader(start), rest))
		require.Contains(t, sentence(t, err), "incomplete or damaged")
		require.Positive(t, rest.Len())
	}
}

// countingStore counts the bytes that are read.
type countingStore struct {
	blob.Store
	read *bytes.Buffer
}

func (c countingStore) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	r, err := c.Store.Get(ctx, key, offset, length)
	return struct {
		io.Reader
		io.Closer
	}{io.TeeReader(r, c.read), r}, err
}

// Detection reads hundreds of files, and a part can have hundreds of megabytes.
func TestReadFile_ReadsAndVerifiesOnlyThatFile(t *testing.T) {
	s, long := newSite(t), strings.Repeat("größe", 30)
	dir := fstest.MapFS{"a.csv": {Data: make([]byte, 1<<20+1)}, "empty": {}, long: {Data: []byte("first")},
		"util.R": {Data: []byte("second")}, "z.csv": {Data: make([]byte, 1<<20)}}
	_, stream := s.changes(s.Project, "", dir)
	code, err := s.upload("", bytes.NewReader(stream))
	require.NoError(t, err)
	var read bytes.Buffer
	store := bundlestore.New(bundlestore.Config{Content: func(context.Context) (blob.Store, error) {
		return countingStore{s.Content, &read}, nil
	}})
	for name, want := range map[string]string{"empty": "", long: "first", "util.R": "secon"} {
		content, err := store.ReadFile(t.Context(), &code.Bundle, code.Entries, name, 5)
		require.NoError(t, err)
		require.Equal(t, want, string(content))
	}
	require.Equal(t, len("first")+len("second"), read.Len())

	part := code.Parts[0]
	require.NoError(t, s.Content.Put(t.Context(), oci.Key(part.Digest), randomBytes(part.Size), part.Size))
	_, err = store.ReadFile(t.Context(), &code.Bundle, code.Entries, "util.R", 5)
	require.ErrorIs(t, err, bundlestore.ErrDamaged)
}
