package webui_test

import (
	"bytes"
	"mime/multipart"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
)

func newVolumeSite(t *testing.T) (*testSite, *managertest.VolumeHosts) {
	hosts := new(managertest.VolumeHosts)
	s := newSiteWith(t, service.Config{Transfers: hosts, Snapshots: hosts})
	hosts.Site = s.Site
	s.SetHealth(managertest.Host, state.Ready)
	return s, hosts
}

func TestVolumePages_LeadFromAnOutageToARestore(t *testing.T) {
	s, hosts := newVolumeSite(t)
	other, app := s.AddHost("docker-2"), s.Container("Notebook")
	s.Edit(app, func(c *spec.Spec) {
		c.Instances, c.Volumes = spec.PerUser, []spec.VolumeMount{{Name: "work-{user}", Path: "/work"}}
	})
	s.OwnInstance(app, "guest")
	v := state.VolumeRef{Project: s.Project, Name: "work-" + s.Users["guest"]}
	hosts.Put(managertest.Host, v, make([]byte, 2048))
	path := s.Project + "/" + v.Name
	page := "/volumes/detail/" + path
	require.Contains(t, s.get("guest", "/volumes/").body, page)
	require.Contains(t, s.get("owner", "/volumes/project/"+s.Project).body, page)
	require.NotContains(t, s.get("owner", "/volumes/").body, page)
	require.NotContains(t, s.get("owner", page).body, "formaction")
	require.NotContains(t, s.get("root", page).body, "/volumes/export/")
	require.Equal(t, 403, s.post("root", "/volumes/export/"+path).status)
	require.Equal(t, 302, s.post("guest", "/volumes/snapshot/"+path).status)

	s.SetHealth(managertest.Host, state.Down)
	for _, from := range []string{"/containers/proxy/lobby/" + app, "/containers/detail/" + app} {
		body := s.get("guest", from).body
		require.Contains(t, body, "docker-1, which is down. Its recovery point is ", from)
		require.Contains(t, body, page, from)
	}
	require.Contains(t, s.get("guest", page).body, "Restore on another host")
	_, next := s.followPage("guest", page)
	require.Equal(t, page, s.post("guest", "/volumes/restore/"+path).header.Get("Location"))
	s.Do(&state.VolumeTransferProgressed{ID: s.TransferOf(v).ID, Status: "Restoring the snapshot.", Done: 1, Total: 4})
	next("operations", `value="25"`)
	s.CompleteTransfer(v, other)
	next("conflicts", "when the host returns")

	s.SetHealth(managertest.Host, state.Ready)
	download := s.post("guest", "/volumes/export/"+path, "conflict", managertest.Host)
	require.Len(t, download.body, 2048)
	require.Equal(t, "attachment; filename=work-guest-docker-1.tar", download.header.Get("Content-Disposition"))
	s.post("guest", "/volumes/discard/"+path, "conflict", managertest.Host)
	require.NotContains(t, s.get("guest", page).body, "Conflicts")
}

func TestVolumePage_OffersKeptFilesWithoutPromisingRecovery(t *testing.T) {
	s, hosts := newVolumeSite(t)
	v := s.Volume("data")
	hosts.Put(managertest.Host, v, make([]byte, 2048))
	path := s.Project + "/data"
	page := "/volumes/detail/" + path
	s.post("owner", "/volumes/snapshot/"+path)
	require.Contains(t, s.get("owner", page).body, ">recovery point</span>")
	hosts.StallDeletions()
	s.post("owner", "/volumes/delete/"+path)
	var failure *state.SnapshotFailed
	s.View(func(tx *state.Tx) error {
		deleted, err := tx.DeletedVolumes(s.Project)
		failure = &state.SnapshotFailed{Volume: v, Repository: deleted[0].ID, Reason: "The store is read-only."}
		return err
	})
	s.Do(failure)
	require.Contains(t, s.get("owner", "/notices/").body, page)
	require.Contains(t, s.get("owner", page).body, "The final snapshot failed: The store is read-only.")
	for _, at := range []string{page, "/volumes/project/" + s.Project} {
		require.Contains(t, s.get("owner", at).body, "files kept")
		require.NotContains(t, s.get("owner", at).body, "Recoverable until")
	}
	s.post("owner", "/volumes/discard/"+path, "conflict", managertest.Host)
	require.NotContains(t, s.get("owner", page).body, "files kept")
}

func TestVolumeImport_NeedsTheCSRFToken(t *testing.T) {
	s, hosts := newVolumeSite(t)
	v := s.Volume("data")
	upload := func(token string) answer {
		var body bytes.Buffer
		form := multipart.NewWriter(&body)
		require.NoError(t, form.WriteField("csrf_token", token))
		require.NoError(t, form.WriteField("replace", "true"))
		file, err := form.CreateFormFile("file", "data.tar")
		require.NoError(t, err)
		_, _ = file.Write([]byte("archive"))
		require.NoError(t, form.Close())
		return s.sendBody("owner", "POST", "/volumes/import/"+s.Project+"/data", &body, "Content-Type",
			form.FormDataContentType())
	}
	require.Equal(t, 403, upload("wrong").status)
	require.Empty(t, hosts.Staged())
	require.Equal(t, 302, upload(auth.CSRFToken(s.Sessions["owner"])).status)
	require.Equal(t, "archive", string(hosts.Staged()[s.TransferOf(v).ID]))
}

func TestNodesPage_FollowsTheVolumesOfADrain(t *testing.T) {
	s, _ := newVolumeSite(t)
	v, id := s.Volume("data"), uuid.NewString()
	s.Do(&state.NodeAvailabilitySet{Node: managertest.Host, Availability: state.Draining, At: time.Now().UTC()})
	require.Contains(t, s.get("root", "/kioscadmin/overview/nodes").body, "There is no other Docker host.")
	_, next := s.followPage("root", "/kioscadmin/overview/nodes")
	other := s.AddHost("docker-2")
	s.Do(&state.VolumeTransferRequested{ID: id, Volume: v, Kind: state.TransferMove, Cause: state.ForDrain})
	s.Do(&state.VolumeTransferProgressed{ID: id, Status: "docker-2 has only 1 MiB of free disk space."})
	next("drain", "1 MiB of free disk space")
	s.CompleteTransfer(v, other)
	next("drain", "No volumes remain on this host")
}

func TestVolumeNotification_LinksToTheVolume(t *testing.T) {
	s, _ := newVolumeSite(t)
	v := s.Volume("work-" + s.Users["guest"])
	s.VolumeOn(s.AddHost("docker-2"), v.Name)
	require.Contains(t, s.get("guest", "/notices/").body, "/volumes/detail/"+s.Project+"/"+v.Name)
}
