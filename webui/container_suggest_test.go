package webui_test

import (
	"net/http"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager/auth"
)

func TestWhoTypesACommandSeesItsArguments(t *testing.T) {
	s := newSite(t)
	try := func(command string) string {
		form := url.Values{"csrf_token": {auth.CSRFToken(s.Sessions["owner"])}, "command": {command}}
		return s.send("owner", http.MethodPost, "/containers/command", form, "Accept", "application/json").body
	}
	require.JSONEq(t, `{"arguments": ["--name", "a b", "it's", "$HOME"]}`, try(`--name "a b" it\'s '$HOME'`))
	require.JSONEq(t, `{"problem": "The command has an unclosed quote."}`, try(`"open`))
}

func TestTheFormOffersImagesThatAreUsed(t *testing.T) {
	s := newSite(t)
	s.Container("App")
	body := s.get("contributor", "/containers/create/"+s.Project+"?blank=true").body
	require.Regexp(t, `name="repository"[^>]* list="images"`, body)
	require.Contains(t, body, `<datalist id="images"><option value="nginx"></option></datalist>`)
	form := url.Values{"csrf_token": {auth.CSRFToken(s.Sessions["contributor"])}, "repository": {"No Image"}}
	found := s.send("contributor", http.MethodPost, "/containers/image/"+s.Project, form, "Accept", "application/json")
	require.Contains(t, found.body, `"found":false,"problem":"This is not a valid image name`)
}
