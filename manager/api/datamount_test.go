package api_test

import (
	"testing"

	"kiosc/manager/client"

	"github.com/stretchr/testify/require"
)

func TestDataMounts_FromTheirDefinitionToAContainer(t *testing.T) {
	s := newSite(t)
	const admin = "/kioscadmin/api/data-mounts/"
	root, member := s.as("root"), s.as("contributor")
	offers := "/containers/api/data-mounts/" + s.Project
	for body, wrong := range map[string]string{
		`{}`:                                          `"source":["This field is required."]`,
		`{"source":"srv"}`:                            `"source":["Enter a directory such as /srv/data`,
		`{"source":"/var"}`:                           `"source":["/var cannot be mounted, because`,
		`{"source":"/srv","options":"vers=4"}`:        `"options":["Mount options apply only to NFS exports."]`,
		`{"source":"nfs:/srv","options":"bind"}`:      `"options":["The mount options are invalid`,
		`{"source":"/srv","hosts":["node.name = a"]}`: `"hosts":[`,
	} {
		got := root.send("PUT", admin+"set/genomes", body)
		require.Equal(t, 400, got.status, body)
		require.Contains(t, got.body, wrong, body)
	}
	got := root.send("PUT", admin+"set/genomes", `{"source":"/srv/genomes/","description":"Reference genomes",`+
		`"hosts":["docker-1"," "]}`)
	require.Equal(t, 200, got.status, got.body)
	require.Equal(t, "[]\n", member.send("GET", offers, "").body)

	create := func(data string) (status int, body string) {
		got := member.send("POST", "/containers/api/create/"+s.Project, `{"title":"App","repository":"nginx",`+
			`"data_mounts":`+data+`}`)
		return got.status, got.body
	}
	status, body := create(`{"genomes/hg38":"/data"}`)
	require.Equal(t, 400, status)
	require.Contains(t, body, `{"data_mounts":["The data mount \"genomes\" is not available to this project.`)
	for _, slip := range []string{`{}`, `{"projects":["` + s.Project + `"]}`,
		`{"all_projects":true,"project":"` + s.Project + `"}`} {
		require.Equal(t, 400, root.send("POST", admin+"give/genomes", slip).status, slip)
	}
	require.Equal(t, 200, root.send("POST", admin+"give/genomes", `{"project":"`+s.Project+`"}`).status)
	require.JSONEq(t, `[{"name":"genomes","description":"Reference genomes","writable":false}]`,
		member.send("GET", offers, "").body)
	status, body = create(`{"genomes/hg38":"/data"}`)
	require.Equal(t, 201, status, body)
	require.Contains(t, body, `"data_mounts":{"genomes/hg38":"/data"}`)

	var view client.DataMount
	root.get(admin+"retrieve/genomes", &view)
	require.Len(t, view.Containers, 1)
	require.Equal(t, client.DataMount{
		Name: "genomes",
		DataMountInput: client.DataMountInput{
			Source:      "/srv/genomes",
			Description: "Reference genomes",
			Hosts:       []string{"docker-1"},
		},
		Nodes:    []string{"docker-1"},
		Projects: []client.DataMountProject{{ID: s.Project, FullTitle: "Mice"}},
		Containers: []client.DataMountContainer{{
			ID:           view.Containers[0].ID,
			Title:        "App",
			ProjectTitle: "Mice",
			State:        "initial",
			AppStatus:    "not started",
		}},
	}, view)

	got = root.send("DELETE", admin+"delete/genomes", "")
	require.Equal(t, 409, got.status)
	require.Contains(t, got.body, "Mice / App")
	require.Equal(t, 200, root.send("POST", admin+"take/genomes", `{"project":"`+s.Project+`","force":true}`).status)
	got = member.send("POST", "/containers/api/start/"+view.Containers[0].ID, "")
	require.Equal(t, 409, got.status)
	require.Contains(t, got.body, "is not available to this project")
	require.Equal(t, 204, root.send("DELETE", admin+"delete/genomes?force=true", "").status)

	timeline := member.send("GET", "/timeline/api/list/"+s.Project, "").body
	require.Contains(t, timeline, "data_mount_give")
	require.Contains(t, timeline, "data_mount_take")
	timeline = root.send("GET", "/timeline/api/list/site", "").body
	require.Contains(t, timeline, "data_mount_set")
	require.Contains(t, timeline, "data_mount_remove")
}
