package cli_test

import (
	"strings"
	"testing"
	"time"

	"kiosc/manager/service/sharing"

	"github.com/stretchr/testify/require"
)

func TestLinksOnTheCommandLine(t *testing.T) {
	s := newSite(t)
	s.Running("Notebook")
	s.stdin = "correct horse\n"
	link := strings.TrimSpace(s.ok("link", "create", "Mice/Notebook", "Reviewer 2", "--days", "3", "--password"))
	_, secret, ok := strings.Cut(link, sharing.LinkPath)
	require.True(t, ok, link)
	found, err := s.Service.Sharing.FindLink(secret, "192.0.2.1")
	require.NoError(t, err)
	require.True(t, found.Password)
	require.Regexp(t, `^FOR +VISITORS +LAST USED +CREATED BY +VALID UNTIL\nReviewer 2 +0/10 +never +owner +20`,
		s.ok("link", "ls", "Mice/Notebook"))
	require.Contains(t, s.refused(1, "link", "create", "Notebook", "Ana", "--days", "31"), "from 1 to 30")
	require.Contains(t, s.refused(1, "link", "revoke", "Notebook", "Reviewer 1"), "no active link has the label")
	require.Contains(t, s.refused(1, "link", "extend", "Notebook", "Reviewer 2", "--days", "31"), "from 1 to 30")
	require.Contains(t, s.ok("link", "extend", "Notebook", "Reviewer 2", "--days", "4w", "--json"),
		time.Now().UTC().AddDate(0, 0, 28).Format(`"2006-01-`))
	require.Empty(t, s.ok("link", "revoke", "Notebook", "Reviewer 2"))
	_, err = s.Service.Sharing.FindLink(secret, "192.0.2.1")
	require.Error(t, err)
	link = s.ok("link", "create", "Notebook", "Journal", "--review", "--terms", "Tell nobody.")
	require.Contains(t, link, "/link/review.")
	require.Regexp(t, `Journal +0 before today +hidden +owner`, s.ok("link", "ls", "Notebook"))
	_, stderr, code := s.run("container", "stop", "--json", "Notebook")
	require.Contains(t, stderr, "1 active review link", code)
	s.as("contributor")
	require.Contains(t, s.refused(1, "link", "ls", "Notebook"), "Your role in this project does not allow this action.")
}
