package datamount_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/datamount"
)

func TestSourcesAreComparedInOneForm(t *testing.T) {
	for text, want := range map[string]datamount.Source{
		" /srv/data/ ":                     "/srv/data",
		"/srv//data/../x":                  "/srv/x",
		"/":                                "/",
		"/srv/my data":                     "/srv/my data",
		"NFS.Example.org:/Export/":         "nfs.example.org:/Export",
		"[2001:DB8::1]:/export":            "[2001:db8::1]:/export",
		"192.0.2.7:/":                      "192.0.2.7:/",
		"/srv/" + strings.Repeat("ä", 500): datamount.Source("/srv/" + strings.Repeat("ä", 500)),
	} {
		got, err := datamount.Parse(text)
		require.NoError(t, err, text)
		require.Equal(t, want, got)
		again, err := datamount.Parse(string(got))
		require.NoError(t, err)
		require.Equal(t, got, again)
	}
	for _, wrong := range []string{"", "data", "./data", "server:data", "server:", "ser ver:/x", "/a,b", "/a:b",
		"/a\nb", "/a\x00", "/\xff", "\\\\server\\share", "/" + strings.Repeat("x", datamount.MaxSource)} {
		_, err := datamount.Parse(wrong)
		require.Error(t, err, "%q", wrong)
	}
	server, dir := datamount.Source("[2001:db8::1]:/export").Export()
	require.Equal(t, [2]string{"2001:db8::1", "/export"}, [2]string{server, dir})
	server, _ = datamount.Source("/srv/data").Export()
	require.Empty(t, server)
}

func TestWithin(t *testing.T) {
	for _, pair := range [][2]datamount.Source{{"/srv/data", "/srv/data"}, {"/srv/data", "/srv"}, {"/srv", "/"},
		{"nfs:/a/b", "nfs:/a"}, {"nfs:/a", "nfs:/"}} {
		require.True(t, pair[0].Within(pair[1]), pair)
	}
	for _, pair := range [][2]datamount.Source{{"/srv", "/srv/data"}, {"/srv/data2", "/srv/data"}, {"nfs:/srv", "/"},
		{"nfs:/a", "other:/a"}, {"/a", "nfs:/"}} {
		require.False(t, pair[0].Within(pair[1]), pair)
	}
}

func TestAppsNeverGetTheSystem(t *testing.T) {
	for _, dir := range []string{"/", "/proc", "/sys/fs", "/dev/shm", "/run/docker.sock", "/var/run", "/var",
		"/var/lib", "/var/lib/docker/volumes", "/etc", "/boot", "/var/lib/kiosc", "/usr/bin", "/srv/../etc"} {
		_, err := datamount.ParseAllowed(dir)
		require.ErrorContains(t, err, "is a system directory", dir)
	}
	for _, dir := range []string{"/srv", "/data", "/var/data", "/home/ana/data", "/etcetera", "nfs:/etc", "nfs:/"} {
		_, err := datamount.ParseAllowed(dir)
		require.NoError(t, err, dir)
	}
	require.EqualValues(t, "/srv/docker", datamount.Source("/srv").System("/srv/docker"))
}

func TestOptionsAreThoseOfNFS(t *testing.T) {
	for _, good := range []string{datamount.DefaultOptions, "nfsvers=3,nolock,proto=tcp", "hard,sec=krb5p,vers=4.2"} {
		require.NoError(t, datamount.CheckOptions(good))
	}
	for _, bad := range []string{"", "bind", "rw", "vers=4,rbind", "addr=192.0.2.1", "vers=4 ", "sec=a/b", "suid"} {
		require.Error(t, datamount.CheckOptions(bad), bad)
	}
}
