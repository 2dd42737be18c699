package webui_test

import (
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/appstatus"
	"kiosc/manager/managertest"
)

// shownStatus matches the status on a tile or in a badge.
var shownStatus = regexp.MustCompile(`(?:class="now"[^>]*><span[^>]*></span>|` +
	`data-live="badge">(?:<span class="spinner[^>]*></span>)?<span>)([a-z ]*[a-z])`)

func statusesOn(body string) (all []string) {
	for _, m := range shownStatus.FindAllStringSubmatch(body, -1) {
		all = append(all, m[1])
	}
	return all
}

func TestStatus_AllPagesAgree(t *testing.T) {
	for _, c := range managertest.Situations {
		t.Run(c.Name, func(t *testing.T) {
			s := newSite(t)
			id := s.Container("Atlas")
			c.Arrange(s.Site, id)
			lists := map[string]string{
				"/apps/?view=tiles":                        "guest",
				"/apps/?view=table":                        "owner",
				"/containers/" + s.Project + "?view=tiles": "owner",
				"/containers/" + s.Project + "?view=table": "guest",
				"/kioscadmin/overview/containers?page=1":   "root",
			}
			for page, user := range lists {
				filter := "state=" + strings.ReplaceAll(c.Status, " ", "&#43;")
				body := s.get(user, page).body
				assert.Equal(t, []string{c.Status}, statusesOn(body), page)
				assert.Contains(t, body, filter, "%s offers the filter", page)
				assert.Contains(t, s.get(user, page+"&state="+url.QueryEscape(c.Status)).body, `data-row="`+id, page)
			}
			for _, other := range appstatus.All {
				body := s.get("guest", "/apps/?state="+url.QueryEscape(string(other))).body
				assert.Equal(t, string(other) == c.Status, strings.Contains(body, `data-row="`+id), other)
			}
			for _, page := range []string{"/project/" + s.Project, "/containers/detail/" + id} {
				assert.Equal(t, []string{c.Status}, statusesOn(s.get("guest", page).body), page)
			}
			for page, text := range map[string]string{
				"/project/":        "</span>1 " + c.Status + "</span></td>",
				"/search/?q=atlas": "(" + c.Status + ")",
				"/containers/ajax/get-dynamic-details/" + id: `"state_shown":"` + c.Status + `"`,
			} {
				assert.Contains(t, s.get("guest", page).body, text, page)
			}

			overview := s.get("root", "/kioscadmin/overview").body
			failed := regexp.MustCompile(`(?s)Failed apps.*?>(\d+)`).FindStringSubmatch(overview)
			require.NotNil(t, failed)
			assert.Equal(t, c.Status == "failed", failed[1] == "1")
			assert.Equal(t, c.Status == "failed", strings.Contains(overview, ">Mice / Atlas failed."))
		})
	}
}

func TestStatus_FollowsTheReplicas(t *testing.T) {
	s := newSite(t)
	id := s.Container("Atlas")
	_, list := s.followPage("guest", "/apps/?view=tiles")
	header := s.follow("owner", "/containers/ajax/events/"+id+"?log=false")
	replica := s.RunReplicas(id, 1)[0]
	list(id, "running")
	header.until("state", `"instances":"1 instance"`)
	require.Contains(t, s.get("owner", "/containers/detail/"+id).body, `<dd data-field="instances">1 instance<`)

	s.ReportSuspension(replica)
	list(id, "suspended")
	header.until("state", `"state_shown":"suspended"`)
	s.ReportExit(replica, 137)
	list(id, "failed")
	header.until("state", `"state_shown":"failed"`)
}

func TestStatus_CrashedReplicaIsNoFailedDeployment(t *testing.T) {
	s := newSite(t)
	id := s.Container("Atlas")
	s.ReportExit(s.RunReplicas(id, 2)[0], 137)
	for page, text := range map[string]string{
		"/apps/?view=tiles":        "An instance failed",
		"/containers/detail/" + id: "An instance failed",
		"/kioscadmin/overview":     "An instance of Mice / Atlas failed.",
	} {
		body := s.get("root", page).body
		assert.Contains(t, body, text, page)
		assert.NotRegexp(t, "Deployment failed|The deployment of", body, page)
	}
}
