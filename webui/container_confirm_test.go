package webui_test

import (
	"html"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// unasked are the forms without fields that need no question, with the reason. An action that hurts others or can't be
// undone doesn't belong here.
var unasked = map[string]string{
	"/kioscadmin/overview/logo":                       "a file must be selected",
	"/account/logout-everywhere":                      "a login undoes it",
	"/containers/bulk":                                "a deletion has a page that lists what goes",
	"/apps/favourite/{{.ID}}":                         "undoes itself",
	"/containers/watch/{{.App}}":                      "undoes itself",
	"/containers/picture/{{.Face.ID}}":                "another one takes its place",
	"/containers/links/extend/{{$.ID}}/{{.ID}}":       "the link can still be revoked",
	"/containers/picture/take/{{.Face.ID}}":           "another one takes its place",
	"/containers/proxy/lobby/{{.ID}}":                 "starts an app",
	"/kioscadmin/node/activate/{{.ID}}":               "drain undoes it",
	"/kioscadmin/overview/settings#{{.ID}}":           "has fields",
	"/kioscadmin/remote/sync":                         "happens by itself, too",
	"/kioscadmin/task/{{.Name}}":                      "happens by itself, too",
	"link.html Open the app":                          "opens an app",
	"/files/code/upload/{{.Project}}":                 "leads to a form that confirms it",
	"/login/":                                         "changes nothing",
	"/logout/":                                        "a login undoes it",
	"/notices/dismiss/{{.ID}}":                        "administrators can say it again",
	"/notices/read":                                   "the notice stays",
	"/notices/test":                                   "changes nothing",
	"/project/invites/accept/{{.Secret}}":             "is the answer to a question",
	"/project/invites/resend/{{.ID}}":                 "gives another link in place of the old one",
	"/project/members/update/{{$.Project.ID}}":        "the role before undoes it",
	"/kioscadmin/users/erase/{{.ID}}":                 "is the answer to a question",
	"/volumes/export/{{.Path}}":                       "changes nothing",
	"/volumes/export/{{$.Path}}?conflict={{.HostID}}": "changes nothing",
	"/volumes/export/{{$.Path}}?snapshot={{.ID}}":     "changes nothing",

	"/volumes/export/{{$.Path}}{{if not .Current}}?conflict={{.HostID}}{{end}}": "changes nothing",

	"/volumes/import/{{.Path}}":                 "has a checkbox that confirms it",
	"/volumes/snapshot/{{.Path}}":               "changes no data",
	"admin_overview.html Reopen":                "accepting the risk again undoes it",
	"ask.html ":                                 "is the answer to a question",
	"files.html Upload":                         "a deletion undoes it",
	"folder_delete.html Delete":                 "is the answer to a question",
	"resume.html Submit the form":               "is the answer to a question",
	"template.html Copy to site templates":      "a deletion undoes it",
	"template.html Duplicate":                   "a deletion undoes it",
	"volume_files.html Download":                "changes nothing",
	"volume_files.html Download this folder":    "changes nothing",
	"volume_files.html Restore a copy":          "replaces nothing",
	"volume_files.html Upload":                  "has a checkbox that confirms a replacement",
	"/project/members/approve/{{$.Project.ID}}": "removing the member undoes it",
	"/project/members/decline/{{$.Project.ID}}": "the user can still be added as a member",
	"templates.html Duplicate":                  "a deletion undoes it",
}

var (
	postForm   = regexp.MustCompile(`(?s)<form[^>]* method="post".*?</form>`)
	formButton = regexp.MustCompile(`(?s)<button[^>]*>.*?</button>`)
	formTarget = regexp.MustCompile(` (?:form)?action="([^"]*)"`)
	// asking is a question that names something: a text that is always the same can't.
	asking   = regexp.MustCompile(`{{template "ask" [(.$]| name="ask" value="{{`)
	noLetter = regexp.MustCompile(`<[^>]*>|{{[^}]*}}`)
)

// formName is the address of a form, or its template and button where the address comes from elsewhere.
func formName(file, form string) string {
	if to := formTarget.FindStringSubmatch(form); to != nil && strings.HasPrefix(to[1], "/") {
		return to[1]
	}
	return filepath.Base(file) + " " + noLetter.ReplaceAllString(formButton.FindString(form), "")
}

// TestDangerousActionsAreAskedFor goes over the forms of all pages.
func TestDangerousActionsAreAskedFor(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("templates/*.html")
	require.NoError(t, err)
	found := make(map[string]bool)
	for _, file := range files {
		raw, err := os.ReadFile(file)
		require.NoError(t, err)
		forms := postForm.FindAllString(string(raw), -1)
		for _, button := range formButton.FindAllString(string(raw), -1) {
			if strings.Contains(button, "formaction=") {
				for i := range forms { // its question does not count for the form's own URL
					forms[i] = strings.Replace(forms[i], button, "", 1)
				}
				forms = append(forms, button)
			}
		}
		for _, form := range forms {
			if strings.Contains(form, `{{template "field"`) || !strings.Contains(form, "<button") {
				continue // who has to enter something is asked already
			}
			name := formName(file, form)
			found[name] = true
			require.NotEqual(t, asking.MatchString(form), unasked[name] != "",
				"%s: %q needs a question that names its object, or a reason to have none", file, name)
		}
	}
	for name := range unasked {
		require.True(t, found[name], "there is no form %q", name)
	}
}

// TestTheServerAsksWhereNoScriptDoes sends forms as a browser without scripts does.
func TestTheServerAsksWhereNoScriptDoes(t *testing.T) {
	s := newSite(t)
	c := s.Container("My & <app>")
	list := s.get("owner", "/containers/"+s.Project).body
	question := regexp.MustCompile(`formaction="/containers/delete/` + c + `" name="ask" value="([^"]*)"`).
		FindStringSubmatch(list)
	require.NotNil(t, question)
	require.Contains(t, html.UnescapeString(question[1]), "Delete My & <app> and its logs?")

	members := "/project/members/" + s.Project
	page := s.get("owner", members).body
	require.Regexp(t, `name="ask" value="Remove guest from [^"]*\?`, page)
	asked := s.post("owner", "/project/members/delete/"+s.Project, "user", s.Users["guest"], "ask", "Remove <guest>?")
	require.Equal(t, http.StatusOK, asked.status)
	require.Contains(t, asked.body, "Remove &lt;guest&gt;?")
	require.Contains(t, asked.body, `name="user" value="`+s.Users["guest"]+`"`)
	require.Contains(t, s.get("owner", members).body, "Remove guest from", "nothing is done yet")
	require.NotContains(t, strings.Split(asked.body, "<main")[1], `name="ask"`)
	require.Equal(t, http.StatusFound,
		s.post("owner", "/project/members/delete/"+s.Project, "user", s.Users["guest"]).status)
	require.NotContains(t, s.get("owner", members).body, "Remove guest from")
}
