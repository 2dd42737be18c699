package engine_test

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/docker/docker/api/types/mount"
	"github.com/stretchr/testify/require"

	"kiosc/agent/engine"
	"kiosc/cluster/datamount"
	"kiosc/cluster/wire"
)

// withData opens an engine whose apps may have something of a new directory, in which files are made with their own
// names as their text.
func withData(t *testing.T, files ...string) (e *engine.Engine, dir string) {
	t.Helper()
	dir, err := os.MkdirTemp("", "kiosc-data-")
	require.NoError(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	for _, name := range files {
		require.NoError(t, os.MkdirAll(filepath.Join(dir, filepath.Dir(name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(name), 0o666))
	}
	cfg := config(randomHex(4), engine.ModeHost)
	cfg.DataSources = []datamount.Source{datamount.Source(dir), "127.0.0.1:/export"}
	cfg.OwnDirs = []datamount.Source{datamount.Source(dir + "/kiosc")}
	e, err = engine.Open(t.Context(), cfg)
	require.NoError(t, err)
	t.Cleanup(func() { e.Close() })
	return e, dir
}

func reading(d wire.DataMount, command ...string) wire.Spec {
	spec := specOf(randomHex(4), command...)
	d.Name, d.Path = "genomes", "/data"
	spec.DataMounts = []wire.DataMount{d}
	return spec
}

// testDataMounts reads and writes the institute's data from within.
func testDataMounts(t *testing.T) {
	t.Parallel()
	e, dir := withData(t, "genomes/hg38/chr1", "secret")
	require.NoError(t, os.Symlink(dir+"/secret", dir+"/genomes/absolute"))
	require.NoError(t, os.Symlink("../secret", dir+"/genomes/relative"))
	require.NoError(t, os.Mkdir(dir+"/genomes/mounted", 0o777))
	require.NoError(t, syscall.Mount("tmpfs", dir+"/genomes/mounted", "tmpfs", 0, ""))
	defer syscall.Unmount(dir+"/genomes/mounted", syscall.MNT_DETACH)
	genomes := wire.DataMount{Source: datamount.Source(dir + "/genomes")}

	require.Equal(t, "genomes/hg38/chr1 works\n", outputOf(t, e, reading(genomes, "read", "/data/hg38/chr1")))
	for _, link := range []string{"/data/absolute", "/data/relative"} {
		require.Contains(t, outputOf(t, e, reading(genomes, "read", link)), "fails: open "+link+": no such file")
	}
	for _, file := range []string{"/data/new", "/data/hg38/chr1", "/data/mounted/new"} {
		require.Contains(t, outputOf(t, e, reading(genomes, "write", file, "x")), "read-only file system", file)
	}
	genomes.Folder = "hg38"
	require.Equal(t, "genomes/hg38/chr1 works\n", outputOf(t, e, reading(genomes, "read", "/data/chr1")))

	genomes.Folder, genomes.Writable = "", true
	require.Equal(t, "write works\n", outputOf(t, e, reading(genomes, "write", "/data/new", "by the app")))
	text, err := os.ReadFile(dir + "/genomes/new")
	require.NoError(t, err)
	require.Equal(t, "by the app", string(text))
	require.Equal(t, "write works\n", outputOf(t, e, reading(genomes, "write", "/data/mounted/new", "x")))
}

// testDataMountsThatCantBeHad sees that a start fails with the name and the reason, and that nothing is made.
func testDataMountsThatCantBeHad(t *testing.T) {
	t.Parallel()
	e, dir := withData(t, "genomes/chr1", "kiosc/cluster.key", "open/mine/x")
	require.NoError(t, os.Symlink("/etc", dir+"/genomes/link"))
	require.NoError(t, os.Symlink("genomes", dir+"/current"))
	require.NoError(t, os.Chmod(dir+"/open", 0o777))
	for _, c := range []struct{ source, folder, why string }{
		{dir + "/none", "", "the directory " + dir + "/none"},
		{dir + "/genomes", "none/deeper", "the directory " + dir + "/genomes/none"},
		{dir + "/genomes/chr1", "", dir + "/genomes/chr1 is not a directory"},
		{dir + "/genomes", "link", dir + "/genomes/link is a symbolic link"},
		{dir + "/genomes", "link/ssh", dir + "/genomes/link is a symbolic link"},
		{dir + "/genomes", "../kiosc", `"../kiosc" is not a valid folder path`},
		{dir + "/kiosc", "", "cannot be mounted in apps"},
		{dir + "/current", "", dir + "/current is a symbolic link"},
		{dir + "/open/mine", "", "users other than root can write to " + dir + "/open"},
		{dir, "", "cannot be mounted in apps, because it overlaps the system directory " + dir + "/kiosc"},
		{"/srv", "", "the agent's KIOSC_DATA_SOURCES does not include /srv"},
		{dir + "2", "", "the agent's KIOSC_DATA_SOURCES does not include"},
		{"192.0.2.1:/export", "", "the agent's KIOSC_DATA_SOURCES does not include"},
	} {
		d := wire.DataMount{Source: datamount.Source(c.source), Folder: c.folder}
		_, err := e.Create(t.Context(), engine.Making{
			Container:  randomHex(6),
			Generation: 1,
			Spec:       reading(d, "wait"),
			ImageID:    imageID(t, e),
		})
		require.ErrorContains(t, err, "the data mount genomes is unavailable on this Docker host: ")
		require.ErrorContains(t, err, c.why)
		require.True(t, engine.IsHostFault(err), "another host may have it")
	}
	_, err := os.Stat(dir + "/none")
	require.ErrorIs(t, err, os.ErrNotExist)
}

// testNFSExports sees what Docker is told of an export, and that nothing is left of it. The server isn't there.
func testNFSExports(t *testing.T) {
	t.Parallel()
	e, _ := withData(t)
	make := func(d wire.DataMount) (id string, volume mount.Mount) {
		id, err := e.Create(t.Context(), engine.Making{
			Container:  randomHex(6),
			Generation: 1,
			Spec:       reading(d, "wait"),
			ImageID:    imageID(t, e),
		})
		require.NoError(t, err)
		info, err := docker.ContainerInspect(t.Context(), id)
		require.NoError(t, err)
		require.Len(t, info.HostConfig.Mounts, 1)
		return id, info.HostConfig.Mounts[0]
	}
	export := wire.DataMount{Source: "127.0.0.1:/export/genomes"}
	first, mounted := make(export)
	second, _ := make(export)
	volume, err := docker.VolumeInspect(t.Context(), mounted.Source)
	require.NoError(t, err)
	require.Equal(t, map[string]string{"type": "nfs", "device": ":/export/genomes", "o": "addr=127.0.0.1,ro,vers=4"},
		volume.Options)
	require.Equal(t, clusterID, volume.Labels["kiosc.cluster"])
	require.True(t, mounted.ReadOnly)
	require.True(t, mounted.VolumeOptions.NoCopy, "files of the image don't belong there")
	export.Writable, export.Options = true, "vers=4.2,hard"
	third, writable := make(export)
	volume, err = docker.VolumeInspect(t.Context(), writable.Source)
	require.NoError(t, err)
	require.Equal(t, "addr=127.0.0.1,rw,vers=4.2,hard", volume.Options["o"])

	err = e.Start(t.Context(), first)
	require.ErrorContains(t, err, "the data mount genomes is unavailable on this Docker host: its NFS export cannot "+
		"be mounted")
	require.True(t, engine.IsHostFault(err))
	require.NoError(t, e.Remove(t.Context(), first))
	_, err = docker.VolumeInspect(t.Context(), mounted.Source)
	require.NoError(t, err, "the second has it")
	for _, id := range []string{second, third} {
		require.NoError(t, e.Remove(t.Context(), id))
	}
	for _, name := range []string{mounted.Source, writable.Source} {
		_, err = docker.VolumeInspect(t.Context(), name)
		require.ErrorContains(t, err, "no such volume")
	}
}
