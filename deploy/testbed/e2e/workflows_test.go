//go:build e2e

package e2e_test

import (
	"os"
	"path/filepath"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"
)

// workflows are those of the manual, in an order in which each finds what the
// ones before have made.
var workflows = []workflow{
	{
		does: "makes accounts, with which people log in",
		by:   "admin",
		at:   "/kioscadmin/overview/users",
		how: func(p *somebody) {
			for _, name := range []string{"owner", "delegate", "contributor", "guest"} {
				p.press("Create user")
				p.fill("Username", name, "Email", name+"@example.org")
				p.press("Create user")
				p.sees("The password of " + name)
				p.of[name].logIn(eval[string](p.browser, `document.getElementById("secret").value`))
				p.press("Back to users")
			}
		},
	},
	{
		does:    "makes a category for somebody at the top",
		by:      "admin",
		at:      "/project/",
		closed:  "owner contributor stranger",
		offer:   "Create project",
		address: "/project/create",
		how: func(p *somebody) {
			p.press("Create project")
			p.fill("Type", "category", "Title", "Lab", "Owner", "owner")
			p.press("Create")
			p.sees("Created.")
			p.keep("{lab}")
		},
	},
	{
		does:    "makes a project in the category",
		by:      "owner",
		at:      "/project/{lab}",
		closed:  "contributor stranger",
		offer:   "Create project",
		address: "/project/create/{lab}",
		how: func(p *somebody) {
			p.press("Create project")
			p.fill("Title", "Mice", "Description", "Apps about mice", "Readme", "Ask **owner** for access.")
			p.press("Create")
			p.sees("Created.", "Ask owner for access.", "No apps yet")
			p.keep("{project}")
		},
	},
	{
		does:    "adds members by their names",
		by:      "owner",
		at:      "/project/members/{project}",
		closed:  "guest stranger",
		offer:   "Add",
		address: "POST /project/members/create/{project}",
		how: func(p *somebody) {
			for _, name := range []string{"delegate", "contributor", "guest"} {
				p.fill("Username or email", name, "Role", "project "+name)
				p.press("Add")
				p.sees(name + " now has the role project " + name + ".")
			}
		},
	},
	{
		does:    "invites somebody who makes an account",
		by:      "delegate",
		at:      "/project/members/{project}",
		closed:  "contributor guest stranger",
		offer:   "Invite",
		address: "/project/invites/create/{project}",
		how: func(p *somebody) {
			p.press("Invite")
			p.fill("Email", "newcomer@example.org", "Role", "project viewer")
			p.press("Invite")
			p.sees("Send this link to newcomer@example.org.")
			newcomer := *p.of["stranger"]
			newcomer.name = "newcomer"
			newcomer.to(eval[string](p.browser, `document.getElementById("secret").value`))
			newcomer.fill("Username", "newcomer", "Password", "a long password")
			newcomer.press("Create account and accept")
			newcomer.sees("Your account was created.")
			newcomer.sees("Your role: project viewer")
			newcomer.press("newcomer", "Log out")
			newcomer.sees("Password")
		},
	},
	{
		does:    "makes a container and starts it",
		by:      "contributor",
		at:      "/containers/{project}",
		closed:  "guest stranger",
		offer:   "Create app",
		address: "/containers/create/{project}",
		how: func(p *somebody) {
			p.press("Create app", "Docker image")
			p.fill("Title", "Kidney atlas", "Image", "kiosc/demo", "Tag", "1", "App port", "8080",
				"Command", "--lines 3")
			p.press("Save and start")
			p.sees("App saved and starting.", "running")
			p.keep("{app}")
		},
	},
	{
		does:    "opens the app from the list of apps",
		by:      "guest contributor",
		at:      "/apps/",
		closed:  "stranger",
		offer:   "Kidney atlas",
		address: "/containers/proxy/lobby/{app}",
		how: func(p *somebody) {
			p.follow("Kidney atlas")
			p.sees("for " + p.name)
		},
	},
	{
		does: "makes the app a favourite, and finds it by a word",
		by:   "guest",
		at:   "/apps/",
		how: func(p *somebody) {
			p.press("Favorite: Kidney atlas")
			p.until("it is one", `document.querySelector(".tile:first-child [aria-pressed=true]")`)
			p.visit("/search/?q=kidney")
			p.press("Kidney atlas")
			p.sees("running", "About")
		},
	},
	{
		does:    "reads the log",
		by:      "contributor delegate owner admin",
		at:      "/containers/detail/{app}",
		closed:  "guest stranger",
		offer:   "Logs",
		address: "/containers/logs/{app}",
		how: func(p *somebody) {
			p.press("Logs")
			p.sees("Wrap lines")
			p.sees("(Action) Start", "(Docker) line 3")
			require.NotContains(p, eval[string](p.browser, `document.getElementById("log").textContent`), " ERROR ")
		},
	},
	{
		does:    "changes the container, and rolls it back",
		by:      "contributor",
		at:      "/containers/detail/{app}",
		closed:  "guest stranger",
		offer:   "Edit",
		address: "/containers/update/{app}",
		how: func(p *somebody) {
			p.press("More actions", "Edit")
			p.fill("Description", "Which genes mark which cells")
			p.press("Save")
			p.sees("App updated.", "Which genes mark which cells")
			p.press("Revisions", "Roll back to revision 1")
			p.sees("The app does not need a restart.")
			p.press("Roll back")
			p.sees("Rolled back to revision 1.")
			require.NotContains(p, eval[string](p.browser, `document.getElementById("detail").innerText`),
				"Which genes mark which cells")
		},
	},
	{
		does:    "stops the app, which starts again when somebody opens it",
		by:      "delegate",
		at:      "/containers/detail/{app}",
		closed:  "guest stranger",
		offer:   "Stop",
		address: "POST /containers/stop/{app}",
		how: func(p *somebody) {
			p.press("Stop")
			p.until("a dialog warns", `document.querySelector("dialog.ask")?.innerText.includes("are discarded")`)
			p.press("Stop")
			p.sees("stopped")
			p.of["guest"].visit("/apps/")
			p.of["guest"].follow("Kidney atlas")
			p.of["guest"].sees("for guest")
		},
	},
	{
		does:    "makes a template of the container",
		by:      "contributor",
		at:      "/containers/detail/{app}",
		closed:  "guest stranger",
		offer:   "Save as template",
		address: "/containertemplates/project/create/{project}",
		how: func(p *somebody) {
			p.press("More actions", "Save as template")
			p.fill("Title", "Atlas")
			p.press("Save")
			p.sees("Template created.")
		},
	},
	{
		does: "makes a container of the template",
		by:   "owner",
		at:   "/containers/{project}",
		how: func(p *somebody) {
			p.press("Create app", "Atlas")
			p.fill("Title", "Liver atlas")
			p.press("Save")
			p.sees("App created.", "Liver atlas")
			p.keep("{second}")
		},
	},
	{
		does:    "makes a template for everybody",
		by:      "admin",
		at:      "/containertemplates/site",
		closed:  "owner contributor stranger",
		offer:   "Create template",
		address: "/containertemplates/site/create",
		how: func(p *somebody) {
			p.press("Create template")
			p.fill("Title", "Notebook", "Image", "jupyter/minimal-notebook")
			p.press("Save")
			p.sees("Template created.")
			p.of["guest"].visit("/containertemplates/site")
			p.of["guest"].sees("Notebook")
		},
	},
	{
		does:    "enters a login for a registry",
		by:      "delegate",
		at:      "/containers/registries/{project}",
		closed:  "contributor guest stranger",
		offer:   "Save",
		address: "/containers/registries/{project}",
		how: func(p *somebody) {
			p.fill("Registry", "registry.example.org", "User", "robot", "Password or access token", "a secret")
			p.press("Save")
			p.sees("The credentials for registry.example.org were saved")
		},
	},
	{
		does:    "uploads a small file, which others change and download",
		by:      "contributor",
		at:      "/files/{project}",
		closed:  "guest stranger",
		offer:   "Upload",
		address: "/files/folder/add/{project}",
		how: func(p *somebody) {
			file := filepath.Join(p.TempDir(), "genes.tsv")
			require.NoError(p, os.WriteFile(file, []byte("gene\tcell\n"), 0o600))
			p.do(chromedp.SetUploadFiles("#files", []string{file}))
			p.press("Upload")
			p.until("it is listed", `document.querySelector("[aria-label='Actions for genes.tsv']")`)
			p.of["owner"].visit(p.path("/files/{project}"))
			p.of["owner"].press("Actions for genes.tsv", "Edit")
			p.of["owner"].fill("Description", "Marker genes")
			p.of["owner"].press("Save")
			p.of["owner"].sees("File saved.")
			p.of["guest"].visit(p.path("/files/{project}"))
			p.of["guest"].sees("genes.tsv", "Marker genes")
		},
	},
	{
		does:    "shares the app by a link, and revokes it",
		by:      "owner",
		at:      "/containers/share/{app}",
		closed:  "contributor guest stranger",
		offer:   "New link",
		address: "/containers/links/{app}",
		how: func(p *somebody) {
			p.press("New link")
			p.fill("Label", "Reviewer 2")
			p.press("Create link")
			p.sees("Copy the link for Reviewer 2 now.")
			reviewer := p.of["stranger"]
			reviewer.to(eval[string](p.browser, `document.getElementById("secret").value`))
			reviewer.press("Open the app")
			reviewer.sees("for link:Reviewer 2")
			p.press("Revoke the link for Reviewer 2", "Revoke")
			p.sees("The link was revoked")
			reviewer.visit(p.path("/containers/proxy/{app}/"))
			reviewer.sees("Your session has ended.")
		},
	},
	{
		does:    "makes an API token",
		by:      "guest contributor",
		at:      "/tokens/",
		closed:  "stranger",
		offer:   "Create token",
		address: "/tokens/create",
		how: func(p *somebody) {
			p.press("Create token")
			p.fill("Label", "Nightly", "Scope", "read")
			p.press("Create")
			p.sees("Your new API token")
			p.press("Done", "Delete token Nightly", "Delete")
			p.sees("You have no API tokens.")
		},
	},
	{
		does:    "describes the project anew, and asks for its notices by mail",
		by:      "delegate",
		at:      "/project/{project}",
		closed:  "contributor guest stranger",
		offer:   "Edit",
		address: "/project/update/{project}",
		how: func(p *somebody) {
			p.press("Actions", "Edit")
			p.fill("Description", "Apps about mice and their organs")
			p.press("Save")
			p.sees("Saved.", "Apps about mice and their organs")
			p.press("Actions", "Notifications")
			p.fill("Email", "daily digest")
			p.press("Save")
			p.sees("Your notification settings were saved.")
		},
	},
	{
		does:    "announces something, which everybody reads and dismisses",
		by:      "admin",
		at:      "/kioscadmin/overview/announcements",
		closed:  "owner guest stranger",
		offer:   "Create announcement",
		address: "/kioscadmin/announcement/create",
		how: func(p *somebody) {
			p.press("Create announcement")
			p.fill("Message", "Kiosc is updated tonight.", "Duration, in days", "1")
			p.press("Publish")
			p.sees("Audience")
			p.of["guest"].visit("/apps/")
			p.of["guest"].sees("Kiosc is updated tonight.")
			p.of["guest"].press("Dismiss")
			p.of["guest"].until("it is gone", `!document.body.innerText.includes("updated tonight")`)
		},
	},
	{
		does:    "hands over the ownership",
		by:      "owner",
		at:      "/project/members/{project}",
		closed:  "delegate contributor guest stranger",
		offer:   "Transfer ownership",
		address: "/project/members/transfer/{project}",
		how: func(p *somebody) {
			p.press("Transfer ownership")
			p.fill("New owner", "delegate")
			p.sees("The role project owner, inherited from Lab, still applies.")
			p.press("Transfer ownership", "Transfer ownership")
			p.sees("The project has a new owner.")
		},
	},
	{
		does:    "archives the project, whose apps can still be opened",
		by:      "delegate",
		at:      "/project/{project}",
		closed:  "contributor guest stranger",
		offer:   "Archive",
		address: "POST /project/archive/{project}",
		how: func(p *somebody) {
			p.press("Actions", "Archive", "Archive")
			p.sees("The project is archived and read-only.")
			p.of["contributor"].findsClosed(workflow{at: "/containers/{project}", offer: "Create app",
				address: "/containers/create/{project}"})
			p.of["guest"].visit("/apps/")
			p.of["guest"].follow("Kidney atlas")
			p.of["guest"].sees("for guest")
			p.press("Actions", "Unarchive")
			p.sees("The project is no longer archived.")
		},
	},
	{
		does:    "chooses a language and a password",
		by:      "guest",
		at:      "/account/",
		closed:  "stranger",
		offer:   "Change password",
		address: "/account/",
		how: func(p *somebody) {
			p.fill("Language", "Deutsch")
			p.press("Save")
			p.sees("Passwort ändern")
			p.fill("Sprache", "English")
			p.press("Speichern")
			p.fill("Current password", p.password, "New password", "a new password", "Repeat new password",
				"a new password")
			p.press("Change password")
			p.sees("Your password was changed")
		},
	},
	{
		does: "leaves the project",
		by:   "guest",
		at:   "/project/members/{project}",
		how: func(p *somebody) {
			p.press("Leave", "Leave")
			p.sees("You have left the project.")
			p.visit(p.path("/project/{project}"))
			p.sees("Not found")
		},
	},
	{
		does:    "deletes a container",
		by:      "contributor",
		at:      "/containers/detail/{second}",
		closed:  "guest stranger",
		offer:   "Delete",
		address: "/containers/delete/{second}",
		how: func(p *somebody) {
			p.press("More actions", "Delete", "Delete")
			p.sees("App deleted.")
		},
	},
	{
		does:    "deletes the project with all that is in it",
		by:      "delegate",
		at:      "/project/{project}",
		closed:  "contributor guest stranger",
		offer:   "Delete",
		address: "/project/delete/{project}",
		how: func(p *somebody) {
			p.press("Actions", "Delete")
			p.sees("the app Kidney atlas with its log")
			p.fill("Type the title to confirm", "Mice")
			p.press("Delete")
			p.sees("Mice was deleted.")
		},
	},
	{
		does: "logs out",
		by:   "admin owner delegate contributor guest",
		at:   "/",
		how: func(p *somebody) {
			p.press(p.name, "Log out")
			p.sees("Password")
			p.visit("/account/")
			p.sees("Password")
		},
	},
}
