package webui

import (
	"io"
	"time"

	"kiosc/cluster/limiter"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/service/data"
	"kiosc/manager/service/sharing"
)

// Hurry shortens the intervals of event streams and sets how many there may be.
func (ui *UI) Hurry(recheck time.Duration, limit int) {
	ui.pace.recheck, ui.pace.heartbeat = recheck, recheck
	ui.streams = limiter.New(limit, maxUserStreams)
}

// OpenStreams tells how many event streams are open.
func (ui *UI) OpenStreams() int { return ui.streams.InUse() }

// ZeroPages are all pages with nothing in them.
func ZeroPages() map[string]interface{ Render(io.Writer) error } {
	f := frame{Assets: &assets{}}
	return map[string]interface{ Render(io.Writer) error }{
		"error": errorPage{frame: f}, "login": loginPage{frame: f}, "logout": logoutPage{f},
		"resume": resumePage{frame: f, Kept: &keptForm{}}, "home": homePage{frame: f},
		"containers": containersPage{frame: f}, "detail": detailPage{appFrame: appFrame{frame: f}}, "spec": specPage{frame: f},
		"templates": templatesPage{frame: f}, "template": templatePage{frame: f},
		"registries": registriesPage{frame: f}, "history": historyPage{appFrame: appFrame{frame: f}}, "rollback": rollbackPage{frame: f},
		"picture": picturePage{frame: f}, "diff": diffPage{appFrame: appFrame{frame: f}},
		"ask": askPage{frame: f}, "lobby": lobbyPage{frame: f}, "tokens": tokensPage{frame: f},
		"token form": tokenFormPage{frame: f}, "token shown": tokenShownPage{frame: f},
		"account": accountPage{frame: f}, "form": formPage{frame: f}, "project": projectPage{frame: f},
		"members":      membersPage{frame: f},
		"invite":       invitePage{formPage: formPage{frame: f}},
		"invite shown": inviteShownPage{frame: f}, "api": apiPage{frame: f}, "accept": acceptPage{frame: f},
		"users":    adminUsersPage{adminFrame: adminFrame{frame: f}},
		"timeline": timelinePage{frame: f}, "password": passwordPage{frame: f},
		"remote":        remotePage{adminFrame: adminFrame{frame: f}},
		"upstream":      remotePage{adminFrame: adminFrame{frame: f}, Upstream: &upstreamPart{}},
		"remote site":   remoteSitePage{adminFrame: adminFrame{frame: f}},
		"remote secret": remoteSecretPage{adminFrame: adminFrame{frame: f}},
		"link":          linkPage{frame: f}, "share": sharePage{frame: f},
		"review ended": reviewEndedPage{frame: f},
	}
}

// FullPages are pages with everything in them that the routes' tests may not reach.
func FullPages() map[string]interface{ Render(io.Writer) error } {
	f := frame{Title: "T", UserName: "u", CSRF: "c", Version: "v", Flash: &flash{Bad: true, Text: "<b>"},
		Assets: &assets{Built: true, Script: "/s.js", Style: "/s.css", Theme: "/t.js", Icons: "/i.svg"}}
	all := controls{ID: "i", CanOpen: true, Running: true, Actions: buttons, CanDelete: true}
	on := liveState{Ongoing: true, Percent: 40, Step: "Pulling"}
	return map[string]interface{ Render(io.Writer) error }{
		"containers": containersPage{
			frame:     f,
			CanCreate: true,
			Head:      projectHead{Background: "d", Archived: true, Deleting: true, Upstream: true, Public: "p"},
			projectContainers: projectContainers{containerTable: containerTable{
				Bulk: bulkButtons,
				Rows: []containerRow{{
					ID:         "i",
					State:      on,
					Controls:   all,
					Selectable: true,
					About:      "a",
					Project:    "p",
					Assets:     f.Assets,
				}},
			}},
		},
		"detail": detailPage{appFrame: appFrame{frame: f, State: on, Controls: all}, CanViewLogs: true, Log: "l",
			Address: "a", About: []detailRow{{Label: "a", Key: "k", Value: "v", Block: true, By: "b"}},
			Alerts: alerts{Problem: &problem{Diagnosis: state.Diagnosis{Cause: "c", Remedy: "r", Raw: "r"}, Last: "l",
				Outlook: "o", Links: []option{{"v", "l"}}}}},
		"link": linkPage{frame: f, Error: "e",
			App: sharing.Invited{Title: "<b>", Label: "<b>", Password: true, Terms: "<b>", Review: true}},
		"review": reviewEndedPage{frame: frame{Title: "T", Neutral: true, Assets: f.Assets}, Login: "/login/"},
		"share": sharePage{frame: f, CanShare: true, MaxDays: 30, Stopped: true, Done: "d",
			Access:  appAccess{Members: []memberRow{{Name: "<b>", Self: true}}, More: 2, Restricted: true},
			Created: &createdLink{Label: "<b>", Password: true, Review: true},
			Links: []linkRow{{Label: "<b>", Password: true, Error: "e"}, {Used: "2001"},
				{Review: true, Visits: 2, Days: []state.DayVisits{{Day: "2026-01-02", Visits: 2}}}}},
		"lobby":      lobbyPage{frame: f, State: on, Failed: true, Problem: &problem{Last: "l"}},
		"token form": tokenFormPage{frame: f, Error: "e", Label: field{Errors: []msg.Text{"x"}, Help: "h", Max: 3}},
		"tokens":     tokensPage{frame: f, Tokens: []tokenRow{{Expired: true, Expires: "2001"}, {Name: "n"}}},
		"account": accountPage{
			frame:     f,
			FullName:  "n",
			Email:     "e",
			Superuser: true,
			Error:     "e",
			Old:       field{Name: "old_password", Kind: "password"},
		},
		"login": loginPage{frame: f, Error: "e", Name: "n", Next: "/"},
		"form": formPage{
			frame:   f,
			Error:   "e",
			Text:    "t",
			Warning: "w",
			Lost:    []msg.Text{"l"},
			Danger:  true,
			Fields:  []field{{Errors: []msg.Text{"x"}}},
		},
		"accept": acceptPage{frame: f, Error: "e", Fields: accountFields()},
		"data mounts": dataMountsPage{
			adminFrame: adminFrame{frame: f},
			Rows:       []data.DataMountView{{Name: "n", Nodes: []string{"a", "b"}}},
		},
		"data mount": dataMountPage{
			adminFrame: adminFrame{frame: f},
			Error:      "e",
			Mount:      &data.DataMountView{Name: "n", Containers: []data.DataUser{{Title: "<b>"}}},
			Projects:   []dataProjectRow{{Taking: "t"}},
			Others:     field{Kind: "select", Options: []option{{"i", "t"}}},
		},
		"remote": remotePage{adminFrame: adminFrame{frame: f}, Error: "e", All: field{Kind: "check"},
			Sites: []remoteRow{{ID: "i", Name: "n", URL: "u", Given: "g"}}},
		"upstream": remotePage{
			adminFrame: adminFrame{frame: f},
			Error:      "e",
			Secret:     field{Name: "secret", Kind: "password", Errors: []msg.Text{"x"}},
			Upstream: &upstreamPart{
				Name:        "n",
				URL:         "u",
				Options:     []msg.Text{"o"},
				Running:     "r",
				Last:        "l",
				Took:        "t",
				Result:      "r",
				Failed:      true,
				Changed:     "c",
				Skips:       []skipRow{{"k", "n", "r"}},
				Skipped:     3,
				MoreSkipped: 2,
			},
		},
		"remote site": remoteSitePage{adminFrame: adminFrame{frame: f}, Error: "e",
			Projects: []levelRow{{ID: "i", Title: "t", Levels: []levelChoice{{Chosen: true}}}}},
		"docker": adminDockerPage{
			adminFrame: adminFrame{frame: f},
			Hosts: []hostPart{{Error: "e"}, {
				ID:           "i",
				Assets:       f.Assets,
				PruneImages:  true,
				PruneVolumes: true,
				Networks: []networkRow{{Ours: true, Project: option{"v", "l"},
					Users: dockerUsers{[]option{{"v", "l"}, {"", "l"}}, "m"}}},
				Images: []imageRow{{removableRow: removableRow{CanRemove: true, Note: "n"}}},
				Volumes: []volumeRow{{
					Ours:         true,
					removableRow: removableRow{CanRemove: true, Note: "n"},
				}},
			}},
		},
		"removed": adminRemovedPage{adminFrame: adminFrame{frame: f}, Rows: []removedRow{{Bad: true}}},
		"members": membersPage{
			frame:       f,
			CanUpdate:   true,
			CanTransfer: true,
			CanInvite:   true,
			CanLeave:    true,
			Error:       "e",
			Rows:        []memberRow{{Why: "w", Choices: []roleChoice{{Here: true}}}},
			Invites:     []inviteRow{{Email: "e"}},
		},
	}
}

// LocalPath checks where a login may lead to.
var LocalPath = localPath

// AppURL is the address of an app.
var AppURL = appURL

// PathForLog is what the log has of a request's path.
var PathForLog = pathForLog
