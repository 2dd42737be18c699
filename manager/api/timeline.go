package api

import (
	"strconv"

	"github.com/gofiber/fiber/v2"
	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/timeline"
)

var timelineMedia = media{"application/vnd.bihealth.sodar-core.timeline+json", []string{"2.0"}}

var eventQueries = []query{pageQuery, {"limit", "integer", "Maximum number of events. The default is 10000. The Link " +
	"header points to older events."},
	{"before", "integer", "Return only events before this event number."}, {"user", "string", "Filter by user name " +
		"or UUID."},
	{"app", "string", "Filter by component, such as containers."}, {"event_name", "string", "Filter by event name."},
	{"object", "string", "Filter by the UUID of an affected object."}, {"status", "string", "Filter by status."}}

func (a *API) registerTimeline(app *fiber.App) {
	api := app.Group("/timeline/api")
	a.route(api, "/list/site", timelineMedia, reading(a.listSiteEvents)).
		get(about{
			summary: "List all events on the site, newest first",
			right:   auth.Administer,
			query:   eventQueries,
			out:     listOf[client.Event](),
		})
	a.route(api, "/list/:project<guid>", timelineMedia, reading(a.listEvents)).
		get(about{
			summary: "List a project's events, newest first",
			right:   auth.ViewTimeline,
			query:   eventQueries,
			out:     listOf[client.Event](),
		})
	a.route(api, "/retrieve/:event<guid>", timelineMedia, reading(a.showEvent)).
		get(about{summary: "Show an event", right: auth.ViewTimeline, out: client.Event{}})
	a.route(api, "/export", timelineMedia, methods{fiber.MethodPost: a.exportTimeline}).
		post(about{summary: "Export all events as JSON Lines; a final line {\"end\":true} marks a complete " +
			"export", right: auth.Administer,
			text: "application/x-ndjson"})
	a.route(api, "/verify", timelineMedia, reading(answer(a.verifyTimeline))).
		get(about{
			summary: "Verify that no event was altered or removed",
			right:   auth.Administer,
			out:     client.TimelineCheck{},
		})
	api.All("/*", notFound)
}

// partOf derives a stable UUID, because the parts of an event are not stored as separate records.
func partOf(event, name string, extra map[string]string) client.EventPart {
	if extra == nil {
		extra = map[string]string{}
	}
	return client.EventPart{Event: event, Extra: extra, ID: uuid.NewSHA1(uuid.Nil, []byte(event+"/"+name)).String()}
}

func eventOf(e timeline.Event) (client.Event, error) {
	first := client.EventStatus{
		EventPart: partOf(e.ID, "status", nil),
		Timestamp: timestamp(e.Time),
		Type:      string(e.Status),
	}
	out := client.Event{
		Project:     orNull(e.Project),
		App:         e.App,
		User:        orNull(e.UserID),
		Name:        e.Name,
		Description: e.Description,
		Extra:       e.Extra,
		Classified:  e.Classified,
		Status:      []client.EventStatus{first},
		Objects:     []client.EventObject{},
		UUID:        e.ID,
		Via:         orNull(e.Via),
		Number:      e.Number,
	}
	for _, later := range e.Later {
		out.Status = append(out.Status, client.EventStatus{
			EventPart:   partOf(e.ID, later.ID, later.Extra),
			Timestamp:   timestamp(later.Time),
			Type:        string(later.Status),
			Description: later.Sentence(),
		})
	}
	for i, o := range e.Objects {
		out.Objects = append(out.Objects, client.EventObject{
			EventPart: partOf(e.ID, strconv.Itoa(i), nil),
			Label:     o.Label,
			Name:      o.Name,
			Model:     o.Model,
			UUID:      o.ID,
		})
	}
	return out, nil
}

func (a *API) listSiteEvents(c *fiber.Ctx, actor auth.Actor) error { return a.events(c, actor, "") }

func (a *API) listEvents(c *fiber.Ctx, actor auth.Actor) error {
	return a.events(c, actor, id(c, "project"))
}

// events answers with a list as SODAR does. One that isn't whole has a link to the next, older part.
func (a *API) events(c *fiber.Ctx, actor auth.Actor, project string) error {
	before, err := strconv.ParseUint(c.Query("before", "0"), 10, 64)
	if err != nil {
		return fault.Field("before", "A valid integer is required.")
	}
	limit, err := strconv.Atoi(c.Query("limit", strconv.Itoa(timeline.MaxEvents)))
	if err != nil || limit < 1 || limit > timeline.MaxEvents {
		return fault.Field("limit", msg.New("Ensure this value is between 1 and %d.", timeline.MaxEvents))
	}
	events, err := a.service.Timeline.List(actor, project, timeline.Filter{
		User:   c.Query("user"),
		App:    c.Query("app"),
		Name:   c.Query("event_name"),
		Object: c.Query("object"),
		Status: state.EventStatus(c.Query("status")),
		Before: before,
		Limit:  limit,
	})
	if err != nil {
		return err
	}
	if len(events) == limit {
		query := fiber.AcquireArgs()
		defer fiber.ReleaseArgs(query)
		c.Context().QueryArgs().CopyTo(query)
		query.SetUint("before", int(events[limit-1].Number))
		c.Append(fiber.HeaderLink, "<"+c.BaseURL()+c.Path()+"?"+query.String()+`>; rel="next"`)
	}
	return list(c, events, eventOf)
}

func (a *API) showEvent(c *fiber.Ctx, actor auth.Actor) error {
	e, err := a.service.Timeline.Get(actor, id(c, "event"))
	if err != nil {
		return err
	}
	out, _ := eventOf(e)
	return render(c, fiber.StatusOK, out)
}
