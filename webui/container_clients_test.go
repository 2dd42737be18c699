package webui_test

import (
	"html"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestClientGuide_HasTheProjectFilledIn(t *testing.T) {
	s := newSite(t)
	page := s.get("contributor", "/containers/create/"+s.Project).body
	require.Contains(t, page, `<details class="more clients">`, "the drop zone comes first")
	field := regexp.MustCompile(`id="server-url" value="((http://[^/"]+)/publish/` + s.Project + `)"`).
		FindStringSubmatch(page)
	require.NotNil(t, field)
	server, site, name := field[1], field[2], "kiosc-"+s.Project[:8]

	code := make(map[string]string)
	for _, m := range regexp.MustCompile(`(?s)id="code-(\w+)"><code>(.*?)</code>`).FindAllStringSubmatch(page, -1) {
		code[m[1]] = html.UnescapeString(m[2])
		require.NotContains(t, m[2], "{", "a placeholder is left")
	}
	for client, want := range map[string]string{
		"rstudio": `addServer("` + server + `", name = "` + name + `")`,
		"r":       `deployApp("my-app", server = "` + name + `")`,
		"python":  "--server " + server + " --name " + name,
		"quarto":  "CONNECT_SERVER=" + server + "/\n",
		"cli":     "kiosc login " + site + "\nkiosc deploy my-app --project " + s.Project,
		"ci":      "KIOSC_ADDR=" + site + "\nkiosc deploy . --project " + s.Project,
	} {
		require.Contains(t, code[client], want, client)
	}
}

func TestClientGuide_NeedsThePermissionToDeploy(t *testing.T) {
	s := newSite(t)
	for _, path := range []string{"/containers/create/", "/containers/deploy/"} {
		require.Contains(t, s.get("contributor", path+s.Project).body, "/publish/"+s.Project)
		for _, user := range []string{"guest", "outsider"} {
			got := s.get(user, path+s.Project)
			require.Contains(t, []int{403, 404}, got.status, user)
			require.NotContains(t, got.body, "/publish/", user)
		}
	}
}
