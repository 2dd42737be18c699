package webui_test

import (
	"encoding/json"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service"
)

// made is the id behind the address that an answer leads to.
func (a answer) made(t *testing.T) string {
	t.Helper()
	require.Equal(t, http.StatusFound, a.status, a.body)
	where := a.header.Get("Location")
	return where[strings.LastIndex(where, "/")+1:]
}

func TestAProjectFromBeginningToEnd(t *testing.T) {
	s := newSite(t)
	require.Equal(t, http.StatusForbidden, s.get("owner", "/project/create").status)
	require.NotContains(t, s.get("owner", "/").body, "/project/create")
	category := s.post("root", "/project/create", "type", "CATEGORY", "title", "Lab").made(t)
	got := s.post("root", "/project/create/"+category, "type", "PROJECT", "title", "Lab")
	require.Equal(t, http.StatusBadRequest, got.status)
	require.Contains(t, got.body, "The title must differ from that of the parent category.")
	project := s.post("root", "/project/create/"+category, "type", "PROJECT", "title", "Rats", "description",
		"All about <b>",
		"readme", "# Rats\n<script>alert(1)</script>\n[x](javascript:alert(1)) **bold**\n\n| Sample | n "+
			"|\n|---|---|\n| a | 1 |").made(t)

	page := s.get("root", "/project/"+project).body
	require.Contains(t, page, "<h1>Rats</h1>")
	require.Contains(t, page, "<strong>bold</strong>")
	require.Contains(t, page, "<td>a</td>")
	require.NotContains(t, page, "<script>alert")
	require.NotContains(t, page, "javascript:alert")
	require.Contains(t, page, "All about &lt;b&gt;")
	require.Equal(t, http.StatusNotFound, s.get("outsider", "/project/"+project).status)

	require.Equal(t, http.StatusFound, s.post("root", "/project/members/create/"+project, "user", s.Users["outsider"],
		"role", string(state.Delegate)).status)
	home := s.get("outsider", "/").body
	require.Contains(t, home, "/project/"+category, "the category leads there")
	require.Contains(t, home, "/project/"+project)
	require.Equal(t, http.StatusOK, s.get("outsider", "/project/"+category).status)
	require.Equal(t, http.StatusForbidden, s.post("outsider", "/project/update/"+category, "title", "Mine").status)

	got = s.post("outsider", "/project/update/"+project, "title", "Mice and rats", "public_access", string(state.Guest),
		"parent", category)
	require.Equal(t, http.StatusFound, got.status, got.body)
	require.Contains(t, s.get("guest", "/project/").body, "Mice and rats", "open to all users")
	require.Contains(t, s.get("guest", "/project/"+project).body, "open to all users as project guest")
	require.Equal(t, http.StatusFound, s.post("outsider", "/project/archive/"+project, "archive", "true").status)
	require.NotContains(t, s.get("outsider", "/containers/"+project).body, "/containers/create/", "archived")
	require.NotContains(t, s.get("outsider", "/project/"+project).body, "/containers/create/")
	require.Contains(t, s.get("outsider", "/containers/create/"+project).body, "This project is archived.",
		"the reason isn't the role")
	require.Equal(t, http.StatusFound, s.post("outsider", "/project/archive/"+project, "archive", "false").status)
	require.Contains(t, s.get("outsider", "/containers/"+project).body, "/containers/create/")
	require.Contains(t, s.get("outsider", "/project/"+project).body, "Start from a template")
	require.NotContains(t, s.get("guest", "/project/"+project).body, "Start from a template")

	require.Contains(t, s.get("root", "/project/delete/"+category).body, "Mice and rats")
	require.NotContains(t, s.get("root", "/project/delete/"+category).body, "Type the title")
	require.Contains(t, s.get("outsider", "/project/delete/"+project).body, "<li>member roles: ")
	require.NotContains(t, s.get("outsider", "/project/delete/"+project).body, "open invites", "there are none")
	require.Equal(t, http.StatusForbidden, s.get("guest", "/project/delete/"+project).status)
	require.Equal(t, http.StatusBadRequest, s.post("outsider", "/project/delete/"+project, "title", "Rats").status)
	require.Equal(t, http.StatusFound, s.post("outsider", "/project/delete/"+project, "title", "Mice and rats").status)
	require.Equal(t, http.StatusNotFound, s.get("outsider", "/project/"+project).status)
}

func TestAnInviteLeadsToTheProject(t *testing.T) {
	s := newSiteWith(t, service.Config{Site: service.Settings{LocalUsers: true}})
	shown := s.post("owner", "/project/invites/create/"+s.Project, "email", "ana@example.org", "role", "project guest")
	link := regexp.MustCompile(`/project/invites/accept/([^"]+)"`).FindStringSubmatch(shown.body)
	require.NotNil(t, link, shown.body)
	made := s.post("", "/project/invites/new/"+link[1], "username", "ana", "password", "a long password")
	require.Equal(t, http.StatusFound, made.status, made.body)
	require.Equal(t, "/login/?next=/project/"+s.Project, made.header.Get("Location"))
}

func TestMembersOnTheirPage(t *testing.T) {
	s := newSite(t)
	address := "/project/members/" + s.Project
	guest := s.get("guest", address).body
	require.Contains(t, guest, "contributor")
	require.NotContains(t, guest, "/project/members/update/")
	require.NotContains(t, guest, "Add a member")
	require.Equal(t, http.StatusNotFound, s.get("outsider", address).status)
	require.Equal(t, http.StatusForbidden, s.post("contributor", "/project/members/create/"+s.Project, "user",
		s.Users["outsider"], "role", string(state.Guest)).status)

	owner := s.get("owner", address).body
	require.Contains(t, owner, "Add a member")
	require.NotContains(t, owner, "Leave", "the owner hands over first")
	got := s.post("owner", "/project/members/update/"+s.Project, "user", s.Users["owner"], "role", string(state.Guest))
	require.Equal(t, http.StatusConflict, got.status)
	require.Contains(t, got.body, "Transfer ownership instead")
	require.Equal(t, http.StatusFound, s.post("owner", "/project/members/update/"+s.Project, "user", s.Users["guest"],
		"role", string(state.Contributor)).status)
	require.Equal(t, http.StatusFound,
		s.post("owner", "/project/members/delete/"+s.Project, "user", s.Users["contributor"]).status)
	require.Equal(t, http.StatusNotFound, s.get("contributor", address).status)

	require.Equal(t, http.StatusForbidden, s.get("guest", "/project/members/transfer/"+s.Project).status)
	require.Equal(t, http.StatusBadRequest, s.post("owner", "/project/members/transfer/"+s.Project, "new_owner",
		"").status)
	require.Equal(t, http.StatusFound, s.post("owner", "/project/members/transfer/"+s.Project, "new_owner",
		s.Users["guest"], "old_owner_role", string(state.Guest)).status)
	require.Contains(t, s.get("guest", address).body, "Transfer ownership")
	require.Contains(t, s.get("owner", address).body, "/project/members/leave/")
	require.Equal(t, http.StatusFound, s.post("owner", "/project/members/leave/"+s.Project).status)
	require.Equal(t, http.StatusNotFound, s.get("owner", address).status)
}

// TestWhoOwnsTheCategory_HandsAProjectOver has somebody choose a role of whom a category makes the owner anyway.
func TestWhoOwnsTheCategory_HandsAProjectOver(t *testing.T) {
	s := newSite(t)
	category := s.post("root", "/project/create", "type", "CATEGORY", "title", "Lab", "owner", "owner").made(t)
	project := s.post("owner", "/project/create/"+category, "type", "PROJECT", "title", "Rats").made(t)
	require.Equal(t, http.StatusFound, s.post("owner", "/project/members/create/"+project, "user", "guest", "role",
		string(state.Guest)).status)
	address := "/project/members/transfer/" + project
	form := s.get("owner", address).body
	require.Contains(t, form, "The role project owner, inherited from Lab, still applies.")
	require.NotContains(t, form, `value="project contributor"`, "it would be refused")
	require.Equal(t, http.StatusFound, s.post("owner", address, "new_owner", s.Users["guest"]).status)
}

var inviteLink = regexp.MustCompile(`http://[^"<]*(/project/invites/accept/[^"<]+)"`)

func TestInvitesByLink(t *testing.T) {
	s := newSite(t)
	require.Equal(t, http.StatusForbidden, s.get("contributor", "/project/invites/create/"+s.Project).status)
	got := s.post("owner", "/project/invites/create/"+s.Project, "email", "x@example.org", "role",
		string(state.Contributor))
	require.Equal(t, http.StatusOK, got.status, got.body)
	link := inviteLink.FindStringSubmatch(got.body)[1]
	members := s.get("owner", "/project/members/"+s.Project).body
	require.Contains(t, members, "x@example.org")
	require.NotContains(t, members, link, "the link is shown once")

	page := s.get("", link).body
	require.Contains(t, page, "Mice")
	require.Contains(t, page, "/login/?next="+strings.ReplaceAll(link, "/", "%2f"))
	require.Contains(t, s.get("outsider", link).body, "Accept as outsider")
	require.Equal(t, http.StatusForbidden, s.send("outsider", http.MethodPost, link, nil).status, "no token")
	require.Equal(t, http.StatusFound, s.post("outsider", link).status)
	require.Equal(t, http.StatusOK, s.get("outsider", "/containers/"+s.Project).status)
	require.Equal(t, http.StatusNotFound, s.post("guest", link).status, "it works once")
	require.Equal(t, http.StatusNotFound, s.get("", link).status)
}

func TestAdministratorsManageUsers(t *testing.T) {
	s := newSite(t)
	for _, address := range []string{"/kioscadmin/overview/users", "/kioscadmin/users/create",
		"/kioscadmin/users/update/" + s.Users["guest"]} {
		require.Equal(t, http.StatusForbidden, s.get("owner", address).status, address)
	}
	require.Equal(t, http.StatusForbidden, s.post("owner", "/kioscadmin/users/update/"+s.Users["owner"], "is_superuser",
		"true", "is_active", "true").status)
	got := s.post("root", "/kioscadmin/users/create", "username", "new one", "is_active", "true")
	require.Equal(t, http.StatusBadRequest, got.status)
	require.Contains(t, got.body, "A user name must have 1 to 150 letters")
	got = s.post("root", "/kioscadmin/users/create", "username", "new", "name", "New One", "is_active", "true")
	require.Equal(t, http.StatusOK, got.status, got.body)
	password := regexp.MustCompile(`id="secret" value="([^"]+)"`).FindStringSubmatch(got.body)[1]
	require.Equal(t, http.StatusFound, s.post("", "/login/", "username", "new", "password", password).status)
	require.Contains(t, s.get("root", "/kioscadmin/overview/users").body, "New One")

	require.Equal(t, http.StatusFound, s.post("root", "/kioscadmin/users/update/"+s.Users["guest"], "name",
		"Gone").status)
	require.Equal(t, http.StatusFound, s.get("guest", "/").status, "deactivated: to the login")
	require.Equal(t, http.StatusConflict, s.post("root", "/kioscadmin/users/update/"+s.Users["root"], "is_active",
		"true").status, "the last active superuser")
	got = s.post("root", "/kioscadmin/users/password/"+s.Users["contributor"])
	require.Equal(t, http.StatusOK, got.status)
	require.Equal(t, http.StatusFound, s.get("contributor", "/").status, "logins end")
}

// A guest of one project sees the category above it, without a role there.
func TestProject_TellsTheVisitorsOwnRole(t *testing.T) {
	s := newSite(t)
	category := uuid.NewString()
	s.Do(&state.ProjectCreated{
		Owner:   s.Users["owner"],
		Project: state.Project{ID: category, Title: "Atlas", Type: state.TypeCategory},
	})
	below := uuid.NewString()
	s.Do(&state.ProjectCreated{
		Owner:   s.Users["owner"],
		Project: state.Project{ID: below, Title: "Kidney", Type: state.TypeProject, Parent: category},
	})
	s.Do(&state.RoleAssigned{ID: uuid.NewString(), Project: below, User: s.Users["guest"], Role: state.Guest})
	s.Do(&state.RoleAssigned{ID: uuid.NewString(), Project: below, User: s.Users["contributor"], Role: state.Viewer})
	for user, role := range map[string]string{"guest": "none", "root": "superuser", "owner": string(state.Owner)} {
		require.Contains(t, s.get(user, "/project/"+category).body, "Your role: "+role+"<", user)
	}
	require.Contains(t, s.get("guest", "/project/"+below).body, "No apps yet")
	require.NotContains(t, s.get("contributor", "/project/"+below).body, "No apps yet",
		"a viewer sees no containers, and no number of them")
}

// TestReadmesHaveAPreview has it as the page shows the readme in the end.
func TestReadmesHaveAPreview(t *testing.T) {
	s := newSite(t)
	readme := "# Mice\n\n| a | b |\n|---|---|\n| 1 | **2** |\n\n<script>alert(1)</script>"
	form := url.Values{"csrf_token": {auth.CSRFToken(s.Sessions["owner"])}, "readme": {readme}}
	got := s.send("owner", http.MethodPost, "/project/preview", form, "Accept", "application/json")
	require.Equal(t, http.StatusOK, got.status, got.body)
	var preview struct{ HTML string }
	require.NoError(t, json.Unmarshal([]byte(got.body), &preview))
	require.Contains(t, preview.HTML, "<td><strong>2</strong></td>")
	require.NotContains(t, preview.HTML, "<script>")
	s.post("owner", "/project/update/"+s.Project, "title", "Mice", "readme", readme)
	require.Contains(t, s.get("owner", "/project/"+s.Project).body, preview.HTML)

	form.Set("readme", strings.Repeat("a", state.MaxReadme+1))
	require.Equal(t, http.StatusBadRequest,
		s.send("owner", http.MethodPost, "/project/preview", form, "Accept", "application/json").status)
	require.Equal(t, http.StatusUnauthorized,
		s.send("", http.MethodPost, "/project/preview", form, "Accept", "application/json").status)
}

// TestUsersAreChosenByName takes what people type. They are offered only those whom they can know.
func TestUsersAreChosenByName(t *testing.T) {
	s := newSite(t)
	members, add := "/project/members/"+s.Project, "/project/members/create/"+s.Project
	require.NotContains(t, s.get("owner", members).body, "outsider")
	require.Contains(t, s.get("root", members).body, `<option value="outsider">`)
	mail := "Out@example.org"
	s.Do(&state.UserChanged{ID: s.Users["outsider"], Email: &mail})
	for _, text := range []string{"nobody", "outside", "example.org", ""} {
		got := s.post("owner", add, "user", text, "role", string(state.Guest))
		require.Equal(t, http.StatusBadRequest, got.status)
		require.Contains(t, got.body, "No user has this user name or email address.")
		require.Contains(t, got.body, `list="l-user" value="`+text+`"`, "what was typed is kept")
	}
	for _, text := range []string{" OutSider ", "out@EXAMPLE.org"} {
		require.Equal(t, http.StatusFound, s.post("owner", add, "user", text, "role", string(state.Guest)).status, text)
		require.Equal(t, http.StatusOK, s.get("outsider", "/project/"+s.Project).status)
		require.Equal(t, http.StatusFound,
			s.post("owner", "/project/members/delete/"+s.Project, "user", s.Users["outsider"]).status)
	}

	other := uuid.NewString()
	s.Do(&state.ProjectCreated{
		Owner:   s.Users["outsider"],
		Project: state.Project{ID: other, Title: "Other", Type: state.TypeProject},
	})
	require.NotContains(t, s.get("owner", members).body, "outsider")
	s.Do(&state.RoleAssigned{ID: uuid.NewString(), Project: other, User: s.Users["owner"], Role: state.Guest})
	require.Contains(t, s.get("owner", members).body, `<option value="outsider">`, "they have met in another project")

	lab := s.post("root", "/project/create", "type", "CATEGORY", "title", "Lab", "owner", "outsider").made(t)
	require.Contains(t, s.get("outsider", "/project/"+lab).body, "Your role: project owner")
	require.NotContains(t, s.get("outsider", "/project/create/"+lab).body, `name="owner"`)
}

// TestProjectsAreListedLikePeopleSort has numbers in their order, and what is in a category right behind it.
func TestProjectsAreListedLikePeopleSort(t *testing.T) {
	s := newSite(t)
	lab := s.post("root", "/project/create", "type", "CATEGORY", "title", "Lab").made(t)
	s.post("root", "/project/create", "type", "CATEGORY", "title", "Lab - old").made(t)
	s.post("root", "/project/create/"+lab, "type", "PROJECT", "title", "Study 10").made(t)
	s.post("root", "/project/create/"+lab, "type", "PROJECT", "title", "study 2").made(t)
	page, at := s.get("root", "/").body, -1
	for _, title := range []string{"Lab", "study 2", "Study 10", "Lab - old"} {
		next := strings.Index(page, ">"+title+"</a>")
		require.Greater(t, next, at, title)
		at = next
	}
	require.Contains(t, page, `aria-label="Contents of Lab"`)
}
