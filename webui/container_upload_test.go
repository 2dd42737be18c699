package webui_test

import (
	"html"
	"net/http"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
)

var hiddenField = regexp.MustCompile(`<input type="hidden" name="(\w+)" value="([^"]*)">`)

// confirm submits the deployment form of a page, with more fields as alternating names and values.
func (s *testSite) confirm(page answer, more ...string) answer {
	for _, match := range hiddenField.FindAllStringSubmatch(page.body, -1) {
		if match[1] != "csrf_token" {
			more = append(more, match[1], html.UnescapeString(match[2]))
		}
	}
	return s.post("contributor", "/containers/deploy/"+s.Project, more...)
}

func (s *testSite) drop(files ...string) answer {
	var parts [][3]string
	for i := 0; i < len(files); i += 2 {
		parts = append(parts, [3]string{"file", files[i], files[i+1]})
	}
	return s.sendForm("contributor", "/files/code/upload/"+s.Project, nil, parts)
}

func (s *testSite) projectApps() (list []state.Container) {
	s.View(func(tx *state.Tx) (err error) { list, err = tx.AppsOf(s.Project); return err })
	return list
}

func TestDrop_DeploysOnlyWhatWasReviewed(t *testing.T) {
	s := newSite(t)
	review := s.drop("QC/index.html", "one", "QC/.env", "A=1", "QC/kiosc.yaml", "memory_limit: 1 GiB\nlabels: {a: b}")
	require.Equal(t, http.StatusOK, review.status)
	for _, text := range []string{`value="QC"`, "Skipped .env: may contain secrets", "Automatic: Static site"} {
		require.Contains(t, review.body, text)
	}
	require.Empty(t, s.projectApps())
	require.Equal(t, http.StatusFound, s.confirm(review, "title", "Report").status)
	app := s.projectApps()[0]
	require.Equal(t, []any{"Report", int64(1 << 30)}, []any{app.Spec.Title, app.Spec.LimitMemory})

	// The form has announced a new app, so a title that is taken needs another look.
	again := s.confirm(s.drop("other.html", "two"), "title", "Report")
	require.Contains(t, again.body, "This replaces the code of the existing app Report.")
	require.Equal(t, app.Spec.Bundle, s.projectApps()[0].Spec.Bundle)
	require.Equal(t, http.StatusFound, s.confirm(again, "title", "Report").status)
	require.Contains(t, s.get("contributor", "/containers/code/"+app.ID).body, "<code>other.html</code>")
	require.Contains(t, s.get("contributor", "/containers/code/"+app.ID+"/download").body, "other.html")
}

func TestDrop_ExplainsWhatIsWrong(t *testing.T) {
	s := newSite(t)
	undecided := s.drop("a/app.R", "shinyApp(ui, server)", "a/app.py", "import streamlit")
	require.Contains(t, undecided.body, "Several templates match")
	require.Equal(t, http.StatusFound, s.confirm(undecided, "title", "A", "runtime", "shiny").status)

	for want, files := range map[string][]string{
		"line 1":              {"a/index.html", "", "a/kiosc.yaml", "memroy_limit: 1"},
		"not a zip file":      {"a.zip", "PK"},
		"not a relative path": {"../a.html", ""},
		"named exactly":       {"a/index.html", "", "a/.kioscignore.txt", "*.csv", "a/patients.csv", "1"},
		"not valid UTF-8":     {"a/index.html", "", "a/.kioscignore", "Gr\xf6\xdfe.csv", "a/Größe.csv", "1"},
		"rename it to":        {"a/index.html", "", "a/KIOSC.YAML", "title: A"},
		"no files to deploy":  {"a/.env", "A=1"},
	} {
		refused := s.drop(files...)
		require.Equal(t, http.StatusBadRequest, refused.status, want)
		require.Contains(t, refused.body, want)
	}
	withoutToken := s.sendForm("contributor", "/files/code/upload/"+s.Project, []string{"csrf_token", "wrong"},
		[][3]string{{"file", "a.html", "a"}})
	require.Equal(t, http.StatusForbidden, withoutToken.status)
	require.Len(t, s.projectApps(), 1)
}

func TestDrop_SelectsFilesBeforeTheUpload(t *testing.T) {
	s := newSite(t)
	chosen := s.sendForm("contributor", "/files/code/select/"+s.Project, nil, [][3]string{{"ignore", "rules", "*.bam"},
		{"file", "paths.json", `["a/.git/HEAD","a/app.R","a/x.bam","a/.kioscignore"]`}}, "Accept", "application/json")
	require.JSONEq(t, `{"keep":[1,3],`+
		`"skipped":"Skipped .git/: version control data\nSkipped x.bam: listed in .kioscignore\n"}`, chosen.body)

	refused := s.sendForm("contributor", "/files/code/select/"+s.Project, nil,
		[][3]string{{"file", "paths.json", `["a/app.R","a/x.bam","a/.Kioscignore"]`}}, "Accept", "application/json")
	require.Equal(t, http.StatusBadRequest, refused.status)
	require.Contains(t, refused.body, "would have no effect")
}

func TestDrop_ShowsTheWarningsOfTheSettings(t *testing.T) {
	s := newSite(t)
	review := s.drop("QC/index.html", "one", "QC/kiosc.yaml", "title: Gr\xf6\xdfe\nmax_lifetime: 24")
	for _, text := range []string{"title: Größe", "read as Windows-1252", "means seconds"} {
		require.Contains(t, review.body, text)
	}
}
