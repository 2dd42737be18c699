package webui_test

import (
	"html"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
)

// formFields returns the names and values that a browser submits for a definition with some fields changed.
func formFields(def *spec.Spec, changes map[string]string) (pairs []string) {
	for _, f := range spec.Fields {
		text, changed := changes[f.Name]
		if !changed {
			text = f.Value.Text(def)
		}
		pairs = append(pairs, f.Name, strings.NewReplacer("\r\n", "\r\n", "\n", "\r\n").Replace(text))
	}
	return pairs
}

// saveForm submits a container's form with some fields changed, and returns the stored result.
func (s *testSite) saveForm(id string, changes map[string]string) (answer, spec.Spec) {
	s.T.Helper()
	c, _ := s.Read(id)
	path := "/containers/update/" + id
	seen := regexp.MustCompile(`name="date_modified" value="([^"]*)"`).FindStringSubmatch(s.get("owner", path).body)
	got := s.post("owner", path,
		append(formFields(c.Spec(), changes), "date_modified", html.UnescapeString(seen[1]))...)
	c, _ = s.Read(id)
	return got, *c.Spec()
}

func TestContainerForm_StoredValuesKeepTheirMeaning(t *testing.T) {
	s := newSite(t)
	id := s.Container("App")
	c, _ := s.Read(id)
	old := *c.Spec()
	old.Instances, old.Command = spec.PerUser, "[\"R\",\r\n“a”] {p.nope}"
	old.SharedMemory, old.LimitMilliCPUs, old.ReservedMemory = 512, 1, 4
	old.Parameters = map[string]string{"c": `choice "a b", c`}
	s.Do(&state.ContainerUpdated{Container: id, Spec: old, Secrets: c.Container.Secrets,
		Seen: c.Container.ModifiedAt,
		User: "owner", Time: time.Now().UTC()})
	c, _ = s.Read(id)

	got, now := s.saveForm(id, nil)
	require.Less(t, got.status, 400, got.body)
	require.Empty(t, now.Changed(&old))

	for _, path := range []string{"/containers/create/", "/containertemplates/project/create/"} {
		form := s.get("owner", path+s.Project+"?from="+id).body
		require.Contains(t, form, `name="from" value="`+id+`"`)
		require.Regexp(t, `name="tag"[^>]* autocapitalize="none" autocorrect="off"`, form)
		got = s.post("owner", path+s.Project,
			append(formFields(&old, map[string]string{"title": "Copy", "environment": "A=1\nB=2"}), "from", id)...)
		require.Less(t, got.status, 400, got.body)
		made := got.header.Get("Location")
		made = made[strings.LastIndex(made, "/")+1:]
		template, err := s.Service.Templates.Template(auth.Operator(), made)
		copied := template.Spec
		if err != nil {
			c, _ := s.Read(made)
			copied = *c.Spec()
		}
		require.Equal(t, []any{old.Command, old.Parameters, old.SharedMemory},
			[]any{copied.Command, copied.Parameters, copied.SharedMemory}, path)
	}

	got, now = s.saveForm(id, map[string]string{
		"parameters":  "c=choice \"a b\", c\nd=choice \"T cell\" “B cell”",
		"command":     `["R", "{p.d}"]`,
		"environment": "A=1\nB=2",
	})
	require.Less(t, got.status, 400, got.body)
	require.Equal(t, []string{`"a`, `b",`, "c"}, now.ParametersOf()[0].Choices)
	require.Equal(t, []string{"T cell", "B cell"}, now.ParametersOf()[1].Choices)
	require.Equal(t, "R {p.d}", now.Command)
	require.JSONEq(t, `{"A": "1", "B": "<masked>"}`, string(now.Environment))
	require.EqualValues(t, 6, now.Level())
	require.Error(t, now.Validate(5), "as in earlier releases")

	got, _ = s.saveForm(id, map[string]string{"parameters": ""})
	require.Contains(t, got.body, "{p.d} refers to a parameter")
	got, _ = s.saveForm(id, map[string]string{"shared_memory": "8192", "environment": "A=1\nA=2"})
	require.Contains(t, got.body, "Line 2: A already has another value")
	require.Contains(t, got.body, "8192 means bytes")

	_, err := s.Service.Apps.Rollback(t.Context(), auth.Operator(), id,
		apps.RollbackInput{Revision: c.Container.Revision})
	require.NoError(t, err)
	c, _ = s.Read(id)
	require.Empty(t, c.Spec().Changed(&old))
}

func TestLobby_NumberParameterIsDecimal(t *testing.T) {
	s := newSite(t)
	id := s.Container("App")
	s.saveForm(id, map[string]string{"instances": "per user", "parameters": "k=number 1 10"})
	lobby := "/containers/proxy/lobby/" + id + "?p.k="
	for _, value := range []string{"0x1p2", "1_0"} {
		require.Contains(t, s.get("guest", lobby+value).body, "a number from 1 to 10")
	}
	require.Contains(t, s.get("guest", lobby+"1,500").body, "ambiguous")
	require.Contains(t, s.get("guest", lobby+"1,5").body, "p.k=1.5")
}
