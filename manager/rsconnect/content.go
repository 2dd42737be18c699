package rsconnect

import (
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/manager/auth"
	"kiosc/manager/service/publishing"
)

// content is an app, with the fields of both versions of the protocol.
type content struct {
	ID           string    `json:"id"`
	GUID         string    `json:"guid"`
	Name         string    `json:"name"`
	Title        string    `json:"title"`
	URL          string    `json:"url"`
	ContentURL   string    `json:"content_url"`
	DashboardURL string    `json:"dashboard_url"`
	Created      time.Time `json:"created_time"`
	Deployed     time.Time `json:"last_deployed_time"`
	// Mode is 0 for unknown, because each deployment can change the runtime. BuildStatus has no equivalent.
	Mode        int `json:"app_mode"`
	BuildStatus int `json:"build_status"`
}

// contentOf has URLs below the server's, by which Quarto finds the account for a published document.
func (s *Server) contentOf(c *fiber.Ctx, app publishing.App) content {
	server := s.site(c) + Prefix + id(c, "project")
	url := server + "/content/" + app.ID + "/"
	return content{
		ID:           app.ID,
		GUID:         app.ID,
		Name:         app.Name,
		Title:        app.Title,
		URL:          url,
		ContentURL:   url,
		DashboardURL: server + "/dashboard/" + app.ID,
		Created:      app.CreatedAt,
		Deployed:     app.DeployedAt,
	}
}

func (s *Server) named(c *fiber.Ctx, a auth.Actor, name string) ([]content, error) {
	apps, err := s.service.Publishing.List(a, id(c, "project"), name)
	list := []content{}
	for _, app := range apps {
		list = append(list, s.contentOf(c, app))
	}
	return list, err
}

func (s *Server) list(c *fiber.Ctx, a auth.Actor) (any, error) { return s.named(c, a, c.Query("name")) }

// listPage returns all apps as one page. It ignores the filter by account, because apps belong to the project.
func (s *Server) listPage(c *fiber.Ctx, a auth.Actor) (any, error) {
	var name string
	for _, filter := range c.Context().QueryArgs().PeekMulti("filter") {
		if value, ok := strings.CutPrefix(string(filter), "name:"); ok {
			name = value
		}
	}
	list, err := s.named(c, a, name)
	return fiber.Map{"applications": list, "count": len(list), "total": len(list), "continuation": ""}, err
}

func (s *Server) get(c *fiber.Ctx, a auth.Actor) (any, error) {
	app, err := s.service.Publishing.Get(c.UserContext(), a, id(c, "project"), id(c, "app"))
	expectVariablesAlone(c, false)
	return s.contentOf(c, app), err
}

func (s *Server) links(c *fiber.Ctx, a auth.Actor) (any, error) {
	app, err := s.service.Publishing.Get(c.UserContext(), a, id(c, "project"), id(c, "app"))
	urls := s.contentOf(c, app)
	return fiber.Map{"config_url": urls.URL, "logs_url": urls.DashboardURL + "/" + logsTab}, err
}

func (s *Server) create(c *fiber.Ctx, a auth.Actor) (any, error) {
	var in struct{ Name, Title string }
	if err := s.decode(c, &in); err != nil {
		return nil, err
	}
	app, err := s.service.Publishing.Create(c.UserContext(), a, id(c, "project"), in.Name, in.Title)
	return s.contentOf(c, app), err
}

// update rejects other fields, so that nobody takes an ignored access rule for a working one.
func (s *Server) update(c *fiber.Ctx, a auth.Actor) (any, error) {
	var in map[string]any
	if err := s.decode(c, &in); err != nil {
		return nil, err
	}
	value, given := in["title"]
	title, isText := value.(string)
	if len(in) != 1 || !given || !isText && value != nil {
		return nil, fault.New(fault.Invalid, "Clients can change only the title. Change other settings in the browser "+
			"or in kiosc.yaml.")
	}
	app, err := s.service.Publishing.SetTitle(c.UserContext(), a, id(c, "project"), id(c, "app"), title)
	return s.contentOf(c, app), err
}

// variablesCookie tells two identical requests apart. Before a deployment, clients read the app and then send
// variables, which must wait for the code. R's updateAccountEnvVars reads the variables instead, and no code follows.
const variablesCookie = "kiosc_variables_alone"

func expectVariablesAlone(c *fiber.Ctx, alone bool) {
	if alone || c.Cookies(variablesCookie) != "" {
		c.Cookie(&fiber.Cookie{
			Name:        variablesCookie,
			Value:       map[bool]string{true: "yes", false: "no"}[alone],
			Path:        Prefix + id(c, "project") + "/__api__",
			HTTPOnly:    true,
			SessionOnly: true,
		})
	}
}

func (s *Server) variables(c *fiber.Ctx, a auth.Actor) (any, error) {
	expectVariablesAlone(c, true)
	return s.service.Publishing.Variables(c.UserContext(), a, id(c, "project"), id(c, "app"))
}

func (s *Server) setVariables(c *fiber.Ctx, a auth.Actor) (any, error) {
	var in []struct {
		Name  string
		Value *string
	}
	if err := s.decode(c, &in); err != nil {
		return nil, err
	}
	changes := make(map[string]*string)
	for _, v := range in {
		changes[v.Name] = v.Value
	}
	return s.service.Publishing.SetVariables(c.UserContext(), a, id(c, "project"), id(c, "app"), changes,
		c.Cookies(variablesCookie) == "yes")
}
