package webui_test

import (
	"html"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
)

var (
	inputs    = regexp.MustCompile(`<input [^>]*name="(\w+)"[^>]*?value="([^"]*)"`)
	unchecked = regexp.MustCompile(`<input [^>]*type="checkbox"[^>]*>`)
	areas     = regexp.MustCompile(`(?s)<textarea [^>]*name="(\w+)"[^>]*>\n(.*?)</textarea>`)
	selects   = regexp.MustCompile(`(?s)<select [^>]*name="(\w+)"[^>]*>.*?<option value="([^"]*)" selected>`)
)

// form reads the fields of the form on a page as a browser would send them, with changes in pairs of name and value.
func form(t *testing.T, page string, changes ...string) (pairs []string) {
	t.Helper()
	values := map[string]string{}
	page = unchecked.ReplaceAllStringFunc(page, func(box string) string {
		if regexp.MustCompile(` checked`).MatchString(box) {
			return box
		}
		return ""
	})
	for _, kind := range []*regexp.Regexp{inputs, areas, selects} {
		for _, found := range kind.FindAllStringSubmatch(page, -1) {
			values[found[1]] = html.UnescapeString(found[2])
		}
	}
	require.Contains(t, values, "title", page)
	for i := 0; i < len(changes); i += 2 {
		values[changes[i]] = changes[i+1]
	}
	for name, value := range values {
		pairs = append(pairs, name, value)
	}
	return pairs
}

// TestUpdateFormGivesBackWhatItShows sends the form as it came, after a container was made with every field.
func TestUpdateFormGivesBackWhatItShows(t *testing.T) {
	s := newSite(t)
	entered := []string{"title", "Full <app>", "description", "line one\nline two", "repository", "nginx", "tag", "1",
		"container_port", "8080",
		"container_path", "start/", "keep_prefix", "true", "heartbeat_url", "health", "timeout", "30",
		"environment", `{"K":"s3cret","L":[1,2.50]}`, "environment_secret_keys", "K", "max_retries", "2",
		"inactivity_threshold", "3",
		"command", "run 'two words'", "constraints", "node.name == a\nnode.labels.b != c", "cpu_reservation", "0.5",
		"cpu_limit", "2",
		"memory_reservation", "100 MiB", "memory_limit", "1.5 GiB", "shared_memory", "1 GiB", "gpus", "all",
		"pull_policy", "always",
		"volumes", "b:/b\na:/a/x", "max_lifetime", "1h30m", "read_only_root", "true", "labels",
		"team=genomics\r\nstage=test"}
	made := s.post("contributor", "/containers/create/"+s.Project, entered...)
	require.Equal(t, 302, made.status, made.body)
	id := made.header.Get("Location")[len("/containers/detail/"):]
	before, _ := s.Read(id)
	require.Equal(t, []spec.VolumeMount{{Name: "a", Path: "/a/x"}, {Name: "b", Path: "/b"}}, before.Spec().Volumes)
	require.Equal(t, []any{spec.AllGPUs, 5400, true, int64(1536 << 20), spec.PullAlways, "health", 3},
		[]any{before.Spec().GPUs, before.Spec().Lifetime, before.Spec().ReadOnlyRoot, before.Spec().LimitMemory,
			before.Spec().PullPolicy, before.Spec().HeartbeatURL, before.Spec().InactivityDays})

	page := s.get("contributor", "/containers/update/"+id)
	require.Equal(t, 200, page.status)
	require.NotContains(t, page.body, "s3cret")
	require.Contains(t, page.body, "&lt;masked&gt;")
	outOfRange := form(t, page.body, "date_modified", "9999-12-31T23:59:59-23:59")
	require.Contains(t, s.post("contributor", "/containers/update/"+id, outOfRange...).body, "page has expired")
	got := s.post("contributor", "/containers/update/"+id, form(t, page.body)...)
	require.Equal(t, 302, got.status, got.body)
	after, _ := s.Read(id)
	require.Equal(t, *before.Spec(), *after.Spec())
	require.Equal(t, before.Container.Secrets, after.Container.Secrets)

	again := s.post("contributor", "/containers/update/"+id, form(t, page.body, "tag", "2")...)
	require.Equal(t, 409, again.status, "the form is of an older version")
	require.Contains(t, again.body, "Someone else has changed this app")
	require.Contains(t, s.get("contributor", "/containers/settings/"+id).body, "1h30m")
}

func TestUpdateTellsWhatIsWrong(t *testing.T) {
	s := newSite(t)
	id := s.Container("App")
	page := s.get("owner", "/containers/update/"+id).body
	for field, row := range map[string][2]string{
		"environment_secret_keys": {"", "The value of &#34;B&#34; is masked."},
		"gpus":                    {"many", "Enter a number of GPUs, or all."},
		"volumes":                 {"/var/run/docker.sock", "Enter each volume as name:path"},
		"max_lifetime":            {"forever", "such as 8h"},
		"shared_memory":           {"a lot", "Enter a size such as 512 MiB"},
		"inactivity_threshold":    {"0", "Ensure this value is between 1 and"},
		"pull_policy":             {"sometimes", "The pull policy must be missing, always or never."},
	} {
		got := s.post("owner", "/containers/update/"+id, form(t, page, field, row[0])...)
		require.Equal(t, 400, got.status, field)
		require.Contains(t, got.body, row[1], field)
		require.Equal(t, []string{field}, openSections(got.body, field), "the section with the mistake is open")
	}
	c, _ := s.Read(id)
	require.Equal(t, "latest", c.Spec().Tag)
}

// sections are the parts of the form that can be folded.
var sections = regexp.MustCompile(`(?s)<details class="more section"( open)?[^>]*>.*?</details>`)

// openSections has those of the fields that are in an open section.
func openSections(page string, fields ...string) (open []string) {
	for _, section := range sections.FindAllStringSubmatch(page, -1) {
		for _, field := range fields {
			if section[1] != "" && strings.Contains(section[0], `name="`+field+`"`) {
				open = append(open, field)
			}
		}
	}
	return open
}

func TestFormOpensSectionsWithValues(t *testing.T) {
	s := newSite(t)
	fields := []string{"environment", "container_path", "cpu_limit", "volumes", "timeout"}
	form := s.get("owner", "/containers/create/"+s.Project+"?blank=true").body
	require.Len(t, sections.FindAllString(form, -1), 9)
	require.Empty(t, openSections(form, fields...))
	require.NotRegexp(t, `(?s)<details class="more section".*name="(title|repository|tag|container_port)"`, form)
	made := s.post("owner", "/containers/create/"+s.Project, "title", "App", "repository", "nginx", "cpu_limit", "2",
		"timeout", "61")
	require.Equal(t, 302, made.status, made.body)
	update := strings.Replace(made.header.Get("Location"), "/detail/", "/update/", 1)
	require.Equal(t, []string{"cpu_limit", "timeout"}, openSections(s.get("owner", update).body, fields...))
}

func TestUpdateOfARunningContainerRestartsIt(t *testing.T) {
	s := newSite(t)
	id := s.Container("App")
	s.Report(id, state.Running)
	page := s.get("owner", "/containers/update/"+id)
	require.Contains(t, page.body, "Saving restarts the app")
	got := s.post("owner", "/containers/update/"+id, form(t, page.body, "environment", `{"B":"new","A":2}`)...)
	require.Equal(t, 302, got.status, got.body)
	c, _ := s.Read(id)
	require.Equal(t, state.Restart, c.Status().Action)
	require.JSONEq(t, `{"B":"<masked>","A":2}`, string(c.Spec().Environment))
	require.Contains(t, s.get("owner", "/containers/detail/"+id, "Cookie", got.header.Get("Set-Cookie")).body,
		"App updated and restarted.")
	require.Contains(t, s.get("owner", "/containers/detail/"+id).body, `href="/containers/update/`+id)

	s.Report(id, state.Running)
	page = s.get("owner", "/containers/update/"+id)
	got = s.post("owner", "/containers/update/"+id, form(t, page.body, "title", "A better name")...)
	require.Contains(t, s.get("owner", "/containers/detail/"+id, "Cookie", got.header.Get("Set-Cookie")).body,
		"App updated.")
	c, _ = s.Read(id)
	require.Equal(t, "A better name", c.Spec().Title)
	require.False(t, c.Status().Pending())
	require.NotContains(t, s.get("guest", "/containers/detail/"+id).body, "/containers/update/")
}

func TestInactivityThreshold_PagesNameTheSitesMaximum(t *testing.T) {
	s := newSite(t)
	id := s.Container("App")
	page := s.get("owner", "/containers/update/"+id).body
	require.Contains(t, page, "maximum is 7.")
	saved := s.post("owner", "/containers/update/"+id, form(t, page, "inactivity_threshold", "9999")...)
	require.Equal(t, 302, saved.status, saved.body)
	require.Contains(t, s.get("owner", "/containers/settings/"+id).body, "9999 (the site&#39;s maximum of 7 applies)")
}
