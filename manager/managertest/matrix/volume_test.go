package matrix_test

import (
	"strings"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/managertest"
	"kiosc/manager/service/volumes"
)

// members may use their own personal volumes. The rules for former members and for other users' volumes depend on more
// than a role; see the tests of package volumes.
var members = []string{"owner", "delegate", "contributor", "guest", "inherited", "grouped", "root"}

var volumeOperations = append(append([]operation{
	{
		name:  "list a project's volumes",
		right: auth.ViewVolumes,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Volumes.List(a, volumes.Filter{Project: c.place.id})
			return err
		},
		only:  members,
		rest:  []string{"GET /volumes/api/list?project={project}"},
		pages: []string{"GET /volumes/project/{project}", "GET /follow/volumes/project/{project}"},
	},
	{
		name:  "list one's volumes",
		right: auth.ListOwnVolumes,
		in:    once,
		only:  []string{"contributor", "nobody"},
		rest:  []string{"GET /volumes/api/list?mine=true"},
		pages: []string{"GET /volumes/", "GET /follow/volumes/"},
	},
	{
		name:  "list all volumes and drains",
		right: auth.Administer,
		in:    once,
		call:  func(c *cell, a auth.Actor) error { _, err := c.Service.Volumes.Drains(a); return err },
		pages: []string{"GET /kioscadmin/overview/volumes", "GET /follow/kioscadmin/overview/volumes",
			"GET /follow/kioscadmin/overview/nodes"},
	},
	{
		name:  "see a volume",
		right: auth.ViewVolumes,
		sees:  auth.ViewVolumes,
		call:  onVolume("volume", seeVolume),
		rest: []string{"GET /volumes/api/detail/{project}/{volume}",
			"GET /volumes/api/transfer/{project}/{volume}"},
		pages: []string{"GET /volumes/detail/{project}/{volume}", "GET /follow/volumes/detail/{project}/{volume}"},
	},
	{
		name:  "see another user's volume",
		right: auth.ViewPersonalVolumes,
		sees:  auth.ViewPersonalVolumes,
		call:  onVolume("foreign volume", seeVolume),
		rest:  []string{"GET /volumes/api/detail/{project}/{foreign volume}"},
	},
	{
		name:      "move a volume",
		right:     auth.Administer,
		only:      []string{"delegate", "contributor"},
		conflicts: true,
		call: onVolume("volume", func(c *cell, a auth.Actor, v state.VolumeRef) error {
			_, err := c.Service.Volumes.Move(c.ctx, a, v, "")
			return err
		}),
		rest:  []string{"POST /volumes/api/move/{project}/{volume}"},
		pages: []string{"POST /volumes/move/{project}/{volume}"},
	},
	{
		name:  "erase a user's volumes",
		right: auth.Administer,
		in:    once,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Volumes.Erase(c.ctx, a, c.id("former user"), true)
			return err
		},
		rest:  []string{`POST /volumes/api/erase/{former user} {"erase":true}`},
		pages: []string{"GET /kioscadmin/users/erase/{former user}", "POST /kioscadmin/users/erase/{former user}"},
	},
}, volumeActions("volume", nil, auth.ExportVolume, auth.SnapshotVolume, auth.UpdateVolume)...),
	volumeActions("own volume", members, auth.ExportOwnVolume, auth.SnapshotOwnVolume, auth.UpdateOwnVolume)...)

// volumeActions end in a conflict if they are permitted, because this site has neither agents nor snapshots.
func volumeActions(kind string, only []string, export, snapshot, update auth.Right) []operation {
	path := "/{project}/{" + kind + "}"
	list := []operation{
		{
			name:  "export",
			right: export,
			call: onVolume(kind, func(c *cell, a auth.Actor, v state.VolumeRef) error {
				_, err := c.Service.Volumes.Export(c.ctx, a, v, volumes.Source{})
				return err
			}),
			rest:  []string{"POST /volumes/api/export" + path},
			pages: []string{"POST /volumes/export" + path},
		},
		{
			name:  "read files",
			right: export,
			call: onVolume(kind, func(c *cell, a auth.Actor, v state.VolumeRef) error {
				_, err := c.Service.Volumes.Files(c.ctx, a, v, client.VolumeFilesInput{})
				return err
			}),
			rest:  []string{"POST /volumes/api/files" + path, "POST /volumes/api/download" + path},
			pages: []string{"GET /volumes/files" + path, "POST /volumes/download" + path},
		},
		{
			name:  "write files",
			right: update,
			call: onVolume(kind, func(c *cell, a auth.Actor, v state.VolumeRef) error {
				in := client.VolumeUploadInput{Path: "a"}
				_, err := c.Service.Volumes.Upload(c.ctx, a, v, in, strings.NewReader(""))
				return err
			}),
			rest: []string{"POST /volumes/api/upload" + path + " file:path=a",
				"POST /volumes/api/restore-path" + path + ` {"path":"a"}`},
			pages: []string{"POST /volumes/upload" + path + " file:replace=true", "POST /volumes/restore-path" + path},
		},
		{
			name:  "snapshot",
			right: snapshot,
			call: onVolume(kind, func(c *cell, a auth.Actor, v state.VolumeRef) error {
				_, err := c.Service.Volumes.Snapshot(c.ctx, a, v, false)
				return err
			}),
			rest:  []string{"POST /volumes/api/snapshot" + path},
			pages: []string{"POST /volumes/snapshot" + path},
		},
		{
			name:  "import",
			right: update,
			call: onVolume(kind, func(c *cell, a auth.Actor, v state.VolumeRef) error {
				_, err := c.Service.Volumes.Import(c.ctx, a, v, true, strings.NewReader(""))
				return err
			}),
			rest: []string{"POST /volumes/api/import" + path + " file:replace=true", "POST /volumes/api/restore" + path,
				"DELETE /volumes/api/transfer" + path},
			pages: []string{"GET /volumes/import" + path, "POST /volumes/import" + path + " file:replace=true",
				"POST /volumes/restore" + path, "POST /volumes/cancel" + path},
		},
		{
			name:  "use a copy",
			right: update,
			call: onVolume(kind, func(c *cell, a auth.Actor, v state.VolumeRef) error {
				return c.Service.Volumes.UseCopy(c.ctx, a, v, copyHost)
			}),
			rest:  []string{"POST /volumes/api/use" + path + "/{copy host}"},
			pages: []string{"POST /volumes/use" + path + " copy={copy host}"},
		},
		{
			name:  "delete",
			right: update,
			call: onVolume(kind, func(c *cell, a auth.Actor, v state.VolumeRef) error {
				_, err := c.Service.Volumes.Delete(c.ctx, a, v)
				return err
			}),
			rest: []string{"DELETE /volumes/api/delete" + path, "DELETE /volumes/api/conflict" + path + "/{copy host}"},
			pages: []string{"POST /volumes/delete" + path,
				"POST /volumes/discard" + path + " conflict={copy host}"},
		},
	}
	for i := range list {
		op := &list[i]
		op.name, op.sees, op.only, op.conflicts = op.name+": "+kind, auth.ViewVolumes, only, true
	}
	return list
}

func seeVolume(c *cell, a auth.Actor, v state.VolumeRef) error {
	_, err := c.Service.Volumes.Get(a, v)
	return err
}

func onVolume(kind string, do func(*cell, auth.Actor, state.VolumeRef) error) func(*cell, auth.Actor) error {
	return func(c *cell, a auth.Actor) error {
		err := do(c, a, state.VolumeRef{Project: c.place.id, Name: c.id(kind)})
		if fault.CodeOf(err) != fault.Conflict {
			return err
		}
		return nil
	}
}

// volume creates a volume with a conflict and a canceled restore.
func (c *cell) volume(name string) string {
	v, now := state.VolumeRef{Project: c.place.id, Name: name}, time.Now().UTC()
	transfer := uuid.NewString()
	for _, command := range []state.Command{
		&state.VolumesReported{Node: managertest.Host, Present: []state.VolumeRef{v}, At: now},
		&state.VolumesReported{Node: copyHost, Present: []state.VolumeRef{v}, At: now},
		&state.VolumeTransferRequested{ID: transfer, Volume: v, Kind: state.TransferRestore, Snapshot: "s", At: now},
		&state.VolumeTransferCanceled{ID: transfer, At: now},
	} {
		c.Do(command)
	}
	return name
}

// copyHost is the ID of the Docker host that has the conflicts.
const copyHost = "7d2f3a52-7d1c-4d1f-9a53-0d7a8d1f7b22"
