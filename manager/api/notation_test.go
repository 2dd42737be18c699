package api_test

import (
	"encoding/json"
	"maps"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"
)

func TestCreate_NormalizesInput(t *testing.T) {
	s := newSite(t)
	object := func(text string) (fields map[string]any) {
		require.NoError(t, json.Unmarshal([]byte(text), &fields), text)
		return fields
	}
	create := func(fields string) answer {
		all := map[string]any{"title": uuid.NewString(), "repository": "nginx", "instances": "per user"}
		maps.Copy(all, object("{"+fields+"}"))
		body, err := json.Marshal(all)
		require.NoError(t, err)
		return s.as("owner").send("POST", "/containers/api/create/"+s.Project, string(body))
	}
	for _, row := range [][2]string{
		{`"memory_limit": "2Gi", "shared_memory": "1,5 GB"`, `"memory_limit": 2147483648, "shared_memory": 1610612736`},
		{`"cpu_limit": "1,5", "cpu_reservation": "500m"`, `"cpu_limit": 1.5, "cpu_reservation": 0.5`},
		{`"max_lifetime": "1 h 30 min", "timeout": "2 min"`, `"max_lifetime": 5400, "timeout": 120`},
		{`"max_lifetime": "8 h", "inactivity_minutes": "1d"`, `"max_lifetime": 28800, "inactivity_minutes": 1440`},
		{`"max_lifetime": "60", "shared_memory": "65536"`, `"max_lifetime": 60, "shared_memory": 65536`},
		{`"volumes": {"w-{user}": "/data/"}`, `"volumes": {"w-{user}": "/data"}`},
		{`"command": ["R", "x()"], "entrypoint": "sh –c “a b”"`, `"command": "R 'x()'", "entrypoint": "sh -c \"a b\""`},
		{`"instances": "Shared", "command": "print({p.name})"`, `"command": "print({p.name})"`},
		{`"repository": "docker pull localhost:5000/x:1"`, `"repository": "localhost:5000/x", "tag": "1"`},
		{`"repository": "x:1"`, `"repository": "x:1", "tag": ""`},
		{`"environment": {"A": "1", "B": "2", "C": "3"}, "environment_secret_keys": "B; C"`,
			`"environment": {"A": "1", "B": "<masked>", "C": "<masked>"}`},
		{`"parameters": {"m": "Choice fast, exact", "k": "number -0,5 to 1,5", "n": "number -5 -1"}`,
			`"parameters": {"m": "choice fast exact", "k": "number -0.5 1.5", "n": "number -5 -1"}`},
	} {
		got := create(row[0])
		assert.Equal(t, 201, got.status, got.body)
		assert.Empty(t, got.header.Get("Warning"))
		assert.Subset(t, object(got.body), object("{"+row[1]+"}"))
	}
	for fields, cause := range map[string]string{
		`"shared_memory": 512`:                                 "means bytes",
		`"memory_reservation": 4`:                              "6 MiB",
		`"cpu_limit": 0.001`:                                   "0.01 CPUs",
		`"cpu_limit": 0.0001`:                                  "0.01 CPUs",
		`"memory_limit": "1,500 MB"`:                           "ambiguous",
		`"command": "run {p.nope}"`:                            "{p.nope} refers to",
		`"entrypoint": "{p.nope}"`:                             "{p.nope} refers to",
		`"environment": {"A": "{p.nope}"}`:                     "{p.nope} refers to",
		`"environment": {"A\u200b": "1"}`:                      "invisible",
		`"environment": {"A\nB": "1"}`:                         "invisible",
		`"environment": {"“A": "1”"}`:                          "contains a quote",
		`"repository": "x:1", "tag": "2"`:                      "includes the tag 1",
		`"instances": "shared", "volumes": {"w-{user}": "/w"}`: "requires per-user instances",
	} {
		got := create(fields)
		assert.Equal(t, 400, got.status, fields)
		assert.Contains(t, got.body, cause)
	}
}

func TestBody_Encodings(t *testing.T) {
	s := newSite(t)
	path := "/containers/api/update/" + s.Container("App")
	const body = "{\"description\": \"Jörg\"}\r\n"
	wide, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(body)
	require.NoError(t, err)
	for sent, kind := range map[string]string{
		"\ufeff" + body:                  "json",
		wide:                             "json",
		body:                             "json; charset=ISO-8859-1",
		"{\"description\": \"J\xf6rg\"}": "json; charset=ISO-8859-1",
		"description=J%F6rg":             "x-www-form-urlencoded; charset=windows-1252",
		"\ufeffdescription=Jörg\r\n":     "x-www-form-urlencoded",
		" " + body:                       "x-www-form-urlencoded", // as from curl -d
	} {
		s.as("owner").send("PATCH", path, `{"description": null}`)
		got := s.as("owner").and("Content-Type", "application/"+kind).send("PATCH", path, sent)
		assert.Contains(t, got.body, `"description":"Jörg"`, "%q", sent)
	}
	assert.Contains(t, s.as("owner").send("PATCH", path, `{"timeout": 90.0}`).body, `"timeout":90,`)
	assert.Contains(t, s.as("owner").send("PATCH", path, "{\n“tag”: 1}").body, "line 2: JSON needs straight")
}

func TestInvite_PastedAddress(t *testing.T) {
	s := newSite(t)
	invite := func(text string) string {
		return s.as("owner").send("POST", "/project/api/invites/create/"+s.Project,
			`{"role": "project guest", "email": "`+text+`"}`).body
	}
	assert.Contains(t, invite("Meier, Ana <ana@example.org>;"), `"email":"ana@example.org"`)
	assert.Contains(t, invite("a@example.org; b@example.org"), "several recipients")
}
