package api_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestJSON_InvalidText(t *testing.T) {
	s := newSite(t)
	send := func(value string) answer {
		return s.as("owner").send("PATCH", "/project/api/update/"+s.Project, `{"description":`+value+`}`)
	}
	for _, value := range []string{`"\ud83d"`, `"\ude00\ud83d"`, `"\ud83dx\ude00"`, `"\ud83d\u0041"`, `"\\\u0000"`,
		"\"J\xf6rg\"", `{"\u0000":1}`, `["\udfff"]`} {
		got := send(value)
		require.Equal(t, 400, got.status, value)
		require.JSONEq(t, `{"description":["This field must be valid text."]}`, got.body, value)
	}
	for _, value := range []string{`"\ud83d\uDE00"`, `"\\u0000"`, `"\ufffd"`, "\"\ufffd\"", `"Jörg\\"`} {
		require.Equal(t, 200, send(value).status, value)
	}
}

func TestForm_InvalidTextInEmbeddedJSON(t *testing.T) {
	s := newSite(t)
	got := s.as("owner").and("Content-Type", "application/x-www-form-urlencoded").
		send("POST", "/containers/api/create/"+s.Project, `title=a&repository=nginx&labels={"a":"\ud800"}`)
	require.Equal(t, 400, got.status, got.body)
	require.Contains(t, got.body, `"labels"`)
}

func TestImageAllowList_ErrorKeepsWholeCharacters(t *testing.T) {
	got := newSite(t).as("root").send("PUT", "/containers/api/image-allow-list",
		`{"patterns":["`+strings.Repeat("語", 100)+`"]}`)
	require.Equal(t, 400, got.status)
	require.Contains(t, got.body, "語…")
}
