package webui

import (
	"cmp"
	"strings"

	"kiosc/cluster/msg"
)

// publishingPath is followed by a project's ID. Package rsconnect serves it.
const publishingPath = "/publish/"

// clientGuide shows how to publish to a project from other programs.
type clientGuide struct {
	Server  string
	Open    bool
	Clients []clientExample
}

type clientExample struct {
	ID, Code   string
	Name, Help msg.Text
}

// clientExamples have placeholders in braces. They have no text that users chose, so nothing needs quoting.
var clientExamples = []clientExample{
	{
		ID:   "rstudio",
		Name: "RStudio",
		Help: "Run this once in the console, and approve the login in your browser. Then select Publish in your app or " +
			"report, and choose this account.",
		Code: `rsconnect::addServer("{server}", name = "{name}")
rsconnect::connectUser(server = "{name}")`,
	},
	{
		ID:   "r",
		Name: "R",
		Help: "Replace TOKEN with an API token. Later deployments need only the last line.",
		Code: `rsconnect::addServer("{server}", name = "{name}")
rsconnect::connectApiUser(server = "{name}", apiKey = "TOKEN")
rsconnect::deployApp("my-app", server = "{name}")`,
	},
	{
		ID:   "python",
		Name: "Python",
		Help: "Install rsconnect-python, and replace TOKEN with an API token. Instead of shiny, you can specify " +
			"streamlit, dash, flask or fastapi.",
		Code: `rsconnect add --server {server} --name {name} --api-key TOKEN
rsconnect deploy shiny my-app --name {name}`,
	},
	{
		ID:   "quarto",
		Name: "Quarto",
		Help: "Replace TOKEN with an API token. Quarto renders the document on your computer.",
		Code: `export CONNECT_SERVER={server}/
export CONNECT_API_KEY=TOKEN
quarto publish connect report.qmd`,
	},
	{
		ID:   "cli",
		Name: "Kiosc CLI",
		Help: "Log in once. To update the app, repeat the last line.",
		Code: `kiosc login {site}
kiosc deploy my-app --project {project}`,
	},
	{
		ID:   "ci",
		Name: "CI job",
		Help: "Store an API token as the secret variable KIOSC_TOKEN, and run this in a job that has the Kiosc CLI. The " +
			"job fails if the app does not start.",
		Code: `export KIOSC_ADDR={site}
kiosc deploy . --project {project} --title "My app"`,
	},
}

func (ui *UI) clientGuide(v *request, project string) clientGuide {
	site := cmp.Or(ui.opts.Site, v.BaseURL())
	guide := clientGuide{Server: site + publishingPath + project}
	// By default, R names a server after its host, so a second project would replace the first.
	name, _, _ := strings.Cut(project, "-")
	fill := strings.NewReplacer("{server}", guide.Server, "{site}", site, "{project}", project, "{name}", "kiosc-"+name)
	for _, example := range clientExamples {
		example.Code = fill.Replace(example.Code)
		guide.Clients = append(guide.Clients, example)
	}
	return guide
}

// showClients is the start page with the guide expanded. A project's server URL leads here.
func (ui *UI) showClients(v *request) error {
	form, _, err := ui.createPage(v)
	if err != nil {
		return err
	}
	return ui.showStart(v, form, true)
}
