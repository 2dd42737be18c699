package webui

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/docker/go-units"
	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/control/usage"
	"kiosc/manager/locale"
	"kiosc/manager/service/apps"
)

func (ui *UI) registerUsage(app *fiber.App) {
	app.Get("/containers/ajax/figures/container/:id", ui.data(ui.usageBy((*apps.Service).ContainerUsage)))
	app.Get("/containers/ajax/figures/project/:id", ui.data(ui.usageBy((*apps.Service).ProjectUsage)))
	app.Get("/containers/ajax/figures/node/:id", ui.data(ui.usageBy((*apps.Service).NodeUsage)))
}

// usageTimeout bounds how long a page waits for the leader's figures. It gets them later by itself.
const usageTimeout = 300 * time.Millisecond

// usagePart is a page's part with what containers use, and its JSON is how a page brings it up to date.
type usagePart struct {
	// Source is where the page gets it anew, and Every how often, in seconds.
	Source string `json:"-"`
	Every  int    `json:"every"`
	// Notice tells why there is nothing, or too little, to see; empty for nothing.
	Notice msg.Text `json:"notice"`
	Plots  []plot   `json:"plots"`
}

// plot is one small picture with a value. Its lines are paths of SVG in a box of plotWidth by plotHeight.
type plot struct {
	Key   string   `json:"key"`
	Label msg.Text `json:"-"`
	Value msg.Text `json:"value"`
	Note  msg.Text `json:"note"`
	Line  string   `json:"line"`
	Area  string   `json:"area"`
}

const (
	plotWidth  = usage.Kept
	plotHeight = 40
)

// noUsage is what a page shows before there are any.
const noUsage = "No data yet."

type usageFunc func(s *apps.Service, ctx context.Context, a auth.Actor, id string) (client.UsageReport, error)

// usageBy serves the figures of something.
func (ui *UI) usageBy(of usageFunc) handler {
	return func(v *request) error {
		what, err := id(v.Ctx, "id")
		if err != nil {
			return err
		}
		report, err := of(ui.svc.Apps, v.UserContext(), v.Actor, what)
		if err != nil {
			return err
		}
		return v.JSON(drawUsage(report).in(languageOf(v.Ctx)))
	}
}

// usage is the part for a page; kind is container, project or node.
func (ui *UI) usage(v *request, kind, id string, of usageFunc) usagePart {
	ctx, cancel := context.WithTimeout(v.UserContext(), usageTimeout)
	defer cancel()
	report, err := of(ui.svc.Apps, ctx, v.Actor, id)
	if err != nil {
		report = client.UsageReport{}
	}
	part := drawUsage(report)
	part.Source = "/containers/ajax/figures/" + kind + "/" + id
	return part
}

// in translates what a script shows. Templates translate it by themselves.
func (f usagePart) in(l locale.Language) usagePart {
	f.Notice = msg.Verbatim(l.Text(f.Notice))
	for i := range f.Plots {
		f.Plots[i].Value, f.Plots[i].Note = msg.Verbatim(l.Text(f.Plots[i].Value)),
			msg.Verbatim(l.Text(f.Plots[i].Note))
	}
	return f
}

func drawUsage(r client.UsageReport) usagePart {
	step := r.Step
	if step == 0 {
		step = int(usage.DefaultEvery.Seconds())
	}
	part := usagePart{Every: max(step, 2)}
	if len(r.Points) == 0 {
		part.Notice = noUsage
	}
	shown := spanOf(r.Points, step)
	drawn := shortly(time.Duration(shown*step) * time.Second)
	for _, q := range quantities {
		p := plot{Key: q.key, Label: q.label, Value: "–", Note: "no data"}
		if r.Now != nil {
			p.Value = q.text(q.of(*r.Now))
		}
		most := 0.0
		for _, at := range r.Points {
			most = max(most, q.of(at.Usage))
		}
		if len(r.Points) > 0 {
			p.Note = msg.New("peak %s (%s)", q.text(most), drawn)
			p.Line, p.Area = draw(r.Points, step, shown, max(most, q.least), q.of)
		}
		if q.key == "memory" && r.Now != nil && r.Containers == 1 && r.MemoryLimit > 0 {
			p.Note = msg.New("of %s; %s", memoryText(int64(r.MemoryLimit)), p.Note)
		}
		part.Plots = append(part.Plots, p)
	}
	if r.Restarts > 0 {
		part.Notice = msg.New("Restarts in the last %d minutes: %d.", step*usage.Kept/60, r.Restarts)
	}
	return part
}

// quantities are what is plotted. least is the height of a plot at least, so that what is next to nothing looks like
// it.
var quantities = []struct {
	key   string
	label msg.Text
	least float64
	of    func(client.Usage) float64
	text  func(float64) msg.Text
}{
	{"cpu", "CPU", 0.05, func(u client.Usage) float64 { return u.CPU }, cpusText},
	{"memory", "Memory", 8 << 20, func(u client.Usage) float64 { return u.Memory }, msg.Bytes[float64]},
	{"received", "Network in", 2000, func(u client.Usage) float64 { return u.Received }, rateText},
	{"sent", "Network out", 2000, func(u client.Usage) float64 { return u.Sent }, rateText},
}

// spanOf is how many steps a plot shows: all that are kept, or the fewer since the first point.
func spanOf(points []client.UsagePoint, step int) int {
	if len(points) == 0 {
		return usage.Kept
	}
	return min(int(points[len(points)-1].At-points[0].At)/step+1, usage.Kept)
}

// shortly is a time before now, in words.
func shortly(d time.Duration) msg.Text {
	switch {
	case d < time.Minute:
		return msg.New("last %d seconds", int(d.Seconds()))
	case d < 2*time.Minute:
		return "last minute"
	case d == time.Hour:
		return "last hour"
	}
	return msg.New("last %d minutes", int(d.Minutes()))
}

func cpusText(n float64) msg.Text {
	switch {
	case n == 0:
		return "0 CPUs"
	case n < 0.01:
		return "< 0.01 CPUs"
	}
	digits := 2
	if n >= 10 {
		digits = 1
	}
	text := strconv.FormatFloat(n, 'f', digits, 64)
	if text == "1.00" {
		return msg.New("%s CPU", text)
	}
	return msg.New("%s CPUs", text)
}

func rateText(n float64) msg.Text {
	switch {
	case n == 0:
		return "0 kB/s"
	case n < 1000:
		return "< 1 kB/s"
	}
	return msg.Number(units.CustomSize("%.3g %s", n, 1000, []string{"B/s", "kB/s", "MB/s", "GB/s", "TB/s"}))
}

// draw gives the points' line, and the area below it, over as many steps as are shown. The last point is at the right;
// where points are missing, both have a gap.
func draw(points []client.UsagePoint, step, shown int, most float64,
	of func(client.Usage) float64) (line, area string) {
	last, wide := points[len(points)-1].At, float64(plotWidth)/float64(shown)
	var l, a strings.Builder
	begin := -1.0
	for i, p := range points {
		x := float64(plotWidth) - float64(last-p.At)/float64(step)*wide
		y := plotHeight - 1 - of(p.Usage)/most*(plotHeight-2)
		if begin < 0 {
			begin = x - wide // a point stands for the time since the one before
			fmt.Fprintf(&l, "M%.4g %.4g", begin, y)
			fmt.Fprintf(&a, "M%.4g %dV%.4g", begin, plotHeight, y)
		}
		fmt.Fprintf(&l, "L%.4g %.4g", x, y)
		fmt.Fprintf(&a, "L%.4g %.4g", x, y)
		if i == len(points)-1 || points[i+1].At-p.At > int64(step)*3/2 {
			fmt.Fprintf(&a, "V%dZ", plotHeight)
			begin = -1
		}
	}
	return l.String(), a.String()
}
