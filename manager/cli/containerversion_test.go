package cli_test

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/client"
	"kiosc/manager/managertest"
)

func TestContainerPublish_UntilWithdrawal(t *testing.T) {
	s := newSite(t)
	app := s.Publishable(s.Project, "App")
	s.SetHealth(managertest.Host, state.Ready)
	s.hosts.Put(managertest.Host, s.Volume("data"), bytes.Repeat([]byte("x"), 4096))
	s.Edit(app, func(def *spec.Spec) { def.Volumes = []spec.VolumeMount{{Name: "data", Path: "/data"}} })
	require.Contains(t, s.refused(1, "container", "publish", "App", "v1"), "Revision 2 cannot be published")
	s.Report(app, state.Running)
	require.Contains(t, s.refused(1, "container", "publish", "App", "v 1"), "Enter a version name")
	s.refused(2, "container", "publish", "App", "v1", "--revision", "0")
	require.Contains(t, s.ok("container", "publish", "App", "v1", "--dry-run"), "Frozen:\n  Volume data at /data\n")

	out := s.ok("container", "publish", "App", "v1")
	require.Contains(t, out, "4 KiB\nNot frozen:\n")
	var v client.PublishedVersion
	require.NoError(t, json.Unmarshal([]byte(s.ok("container", "versions", "App", "V1", "--json")), &v))
	require.Equal(t, client.VersionAsleep, v.Status)
	require.True(t, strings.HasSuffix(v.URL, "/v/"+v.UUID+"/"))
	require.True(t, strings.HasSuffix(out, "\n"+v.URL+"\n"), out)

	var old client.PublishedVersion
	out = s.ok("container", "publish", "App", "old", "--revision", "1", "--json")
	require.NoError(t, json.Unmarshal([]byte(out), &old))
	require.EqualValues(t, 1, old.Revision)
	s.hosts.BreakExports() // a failure after the response has begun
	require.Contains(t, s.refused(1, "container", "publish", "App", "v2"), "the disk is unreadable")

	require.NotContains(t, s.ok("container", "ls"), "v1")
	require.Contains(t, s.refused(1, "container", "rm", "App"), "published versions: old, v1")
	require.Contains(t, s.refused(1, "container", "update", v.UUID, "--tag", "2"), "cannot be changed")
	require.Contains(t, s.refused(1, "container", "withdraw", "App", "v1"), "add --force")
	require.Contains(t, s.ok("container", "withdraw", v.UUID, "--force", "--reason", "Wrong."), "by owner. Wrong.")
	require.Regexp(t, `old +1 +asleep.*\n.*v1 +2 +withdrawn`, s.ok("container", "versions", "App"))
	require.NotContains(t, s.ok("container", "versions", "--project", "Mice"), "v1 ")
}
