package webui

import (
	"cmp"
	"io"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
)

const adminAppsPath = "/kioscadmin/overview/containers"

func (ui *UI) registerList(app *fiber.App) {
	app.Get(adminAppsPath, ui.page(ui.adminContainers))
	ui.registerFollowed(app, adminAppsPath, ui.allContainers)
}

// column is a column of a list that can be sorted by it.
type column struct {
	Label msg.Text
	Href  string
	// Sorted is ascending or descending, as aria-sort has it; empty for neither.
	Sorted string
	// Wide columns are left out on screens that have no room for them.
	Wide bool
}

// containerRow is a container in a list.
type containerRow struct {
	ID, Title, About, Image string
	Node                    msg.Text
	// Pushed means that Image did not come from a registry.
	Pushed bool
	// Project and ProjectTitle are empty in the list of one project.
	Project, ProjectTitle string
	Created, Modified     when
	State                 liveState
	Controls              controls
	// Labels lead to the containers of the list that have the same one.
	Labels []option
	// Revision is set for the instances of a pool.
	Revision uint64
	// Selectable says that rows can be selected.
	Selectable bool
	// Starrable says that the app can be made a favourite.
	Starrable, Favourite bool
	Face                 face
	Assets               *assets

	pooled bool
}

// containerTable is a list of containers.
type containerTable struct {
	Columns []column
	Rows    []containerRow
	Bulk    []control
	Pager   pager
	// Tiles shows the rows as tiles.
	Tiles bool

	switchable bool
}

func (t containerTable) rowPieces() (rows []piece) {
	for _, row := range t.Rows {
		rows = append(rows, piece{row.ID, "containerrow", row})
	}
	return rows
}

func (t containerTable) pieces() (from localized, rows, parts []piece) {
	parts = []piece{{"pages", "pages", t.Pager}}
	if !t.Tiles {
		return galleryTemplate, t.rowPieces(), parts
	}
	for _, row := range t.Rows {
		rows = append(rows, piece{row.ID, "tile", row})
	}
	return galleryTemplate, rows, parts
}

// moves reports whether a row shows the progress of an action, which is not in the state.
func (t containerTable) moves() bool {
	return slices.ContainsFunc(t.Rows, func(row containerRow) bool { return row.State.Ongoing })
}

type adminContainersPage struct {
	adminFrame
	containerTable
	Follow followed
}

var adminContainersTemplate = parse("admin_containers.html", "admin.html")

// Render writes the page.
func (p adminContainersPage) Render(w io.Writer) error { return adminContainersTemplate.Execute(w, p) }

// orders are the ways to sort a list, by their names in the address, in the order of the columns.
var orders = []struct {
	name    string
	label   msg.Text
	wide    bool
	compare func(a, b *apps.Entry) int
}{
	{"title", "Title", false, func(a, b *apps.Entry) int {
		if order := human.Compare(a.ProjectTitle, b.ProjectTitle); order != 0 {
			return order
		}
		return human.Compare(a.Title, b.Title)
	}},
	{"image", "Image", false, func(a, b *apps.Entry) int { return human.Compare(a.Image, b.Image) }},
	{"node", "Host", true, func(a, b *apps.Entry) int { return human.Compare(a.NodeName, b.NodeName) }},
	{"created", "Created", true, func(a, b *apps.Entry) int { return a.CreatedAt.Compare(b.CreatedAt) }},
	{"modified", "Modified", true, func(a, b *apps.Entry) int { return a.ModifiedAt.Compare(b.ModifiedAt) }},
	{"state", "Status", false, func(a, b *apps.Entry) int { return cmp.Compare(a.AppStatus, b.AppStatus) }},
}

// viewSource returns the views of the entries that pick selects.
type viewSource func(pick apps.Pick) ([]apps.ContainerView, error)

// fromViews is the source for views that are already built.
func fromViews(all []apps.ContainerView) viewSource {
	return func(pick apps.Pick) (picked []apps.ContainerView, _ error) {
		entries, index := make([]*apps.Entry, len(all)), make(map[*apps.Entry]int, len(all))
		for i := range all {
			entries[i] = all[i].Entry()
			index[entries[i]] = i
		}
		for _, e := range pick(entries) {
			picked = append(picked, all[index[e]])
		}
		return picked, nil
	}
}

// tableOf makes the list at an address, sorted as the query says: sort is a name of orders, with - in front for the
// other way round.
func (ui *UI) tableOf(from viewSource, address string, q listQuery, ofOneProject bool) (t containerTable, err error) {
	by, backwards := strings.CutPrefix(q.sort, "-")
	views, err := from(func(entries []*apps.Entry) []*apps.Entry {
		entries, statuses := q.withStatus(entries)
		for _, o := range orders {
			if o.name == by {
				slices.SortStableFunc(entries, func(a, b *apps.Entry) int {
					if backwards {
						return o.compare(b, a)
					}
					return o.compare(a, b)
				})
			}
		}
		entries, t.Pager = pageOf(q, address, entries, textsOf)
		t.Pager.statuses = statuses
		return entries
	})
	t.Bulk = bulkFor(views)
	for _, o := range orders {
		c := column{Label: o.label, Href: t.Pager.address(o.name, 1), Wide: o.wide}
		if o.name == by {
			c.Sorted = "descending"
			if !backwards {
				c.Sorted, c.Href = "ascending", t.Pager.address("-"+o.name, 1)
			}
		}
		t.Columns = append(t.Columns, c)
	}
	for _, view := range views {
		row := ui.containerRow(view, &t.Pager)
		row.Selectable = len(t.Bulk) > 0
		if ofOneProject {
			row.Project, row.ProjectTitle = "", ""
		}
		t.Rows = append(t.Rows, row)
	}
	return t, err
}

func (ui *UI) containerRow(view apps.ContainerView, list *pager) containerRow {
	row := containerRow{
		ID:           view.ID,
		Title:        view.Spec().Title,
		About:        view.Spec().Description,
		Image:        view.Spec().Image(),
		Pushed:       view.PushedImage,
		Node:         view.Location(),
		Project:      view.Project,
		ProjectTitle: view.ProjectTitle,
		Created:      ui.date(view.CreatedAt),
		Modified:     ui.date(view.Container.ModifiedAt),
		State:        ui.liveState(view),
		Controls:     controlsOf(view, ""),
		Face:         face{view.Container.ID, view.Spec().Title, view.Container.Picture},
		Assets:       ui.assets,
		pooled:       !view.Page().ShowsDocker,
	}
	if view.Page().Parent != "" {
		row.Revision = view.Revision
	}
	for _, label := range view.Spec().LabelTexts() {
		row.Labels = append(row.Labels, option{list.finding(label), msg.Verbatim(label)})
	}
	return row
}

// allContainers lists the apps and the awake published versions of the site, for administrators.
func (ui *UI) allContainers(v *request) (lister, error) {
	q := queryOf(v)
	return func(a auth.Actor) (liveContent, error) {
		if !a.Administers() {
			return nil, auth.ErrNotAdmin
		}
		return ui.tableOf(func(pick apps.Pick) ([]apps.ContainerView, error) {
			return ui.svc.Apps.Page(a, apps.WithAwakeVersions, pick)
		}, adminAppsPath, q, false)
	}, nil
}

// shown makes the content of a page that follows the state, and says how it does.
func shown[T liveContent](v *request, list func(v *request) (lister, error)) (c T, f followed, err error) {
	make, err := list(v)
	if err != nil {
		return c, f, err
	}
	made, err := make(v.Actor)
	if err != nil {
		return c, f, err
	}
	f, err = followedBy(v, made)
	return made.(T), f, err
}

func (ui *UI) adminContainers(v *request) error {
	table, follow, err := shown[containerTable](v, ui.allContainers)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, adminContainersPage{ui.adminFrame(v, "containers"), table, follow})
}
