package api

import (
	"bufio"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/apps"
)

var logQueries = []query{{"text", "string", "Return only lines that contain this text."},
	{"source", "string", "Comma-separated list of sources: task, docker, action, proxy, object."},
	{"level", "string", "Minimum level: debug, info, warning or error."}}

// logFilter reads which lines are wanted.
func logFilter(c *fiber.Ctx) apps.LogFilter {
	f := apps.LogFilter{Text: c.Query("text"), Least: state.Level(strings.ToLower(c.Query("level")))}
	for _, source := range strings.Split(c.Query("source"), ",") {
		if source = strings.ToLower(strings.TrimSpace(source)); source != "" {
			f.Sources = append(f.Sources, state.Process(source))
		}
	}
	return f
}

// showLog returns what was stored after the place in the query, from the beginning without one, or the last lines that
// are wanted. The original has no such address.
func (a *API) showLog(c *fiber.Ctx, actor auth.Actor) error {
	container := id(c, "container")
	var entries []state.LogEntry
	var next uint64
	if last := c.Query("last"); last != "" {
		n, err := strconv.Atoi(last)
		if err != nil || n < 0 {
			return fault.Field("last", "A valid integer is required.")
		}
		if entries, next, err = a.service.Apps.Logs(actor, container, logFilter(c), n); err != nil {
			return err
		}
	} else {
		place, err := strconv.ParseUint(c.Query("after", "0"), 10, 64)
		if err != nil {
			return fault.Field("after", "A valid integer is required.")
		}
		if entries, next, _, err = a.service.Apps.LogsSince(actor, container, logFilter(c), place); err != nil {
			return err
		}
	}
	out := client.LogPage{Next: next, Lines: make([]string, len(entries))}
	for i, e := range entries {
		out.Lines[i] = e.Format(time.Local)
		if e.Instance != "" {
			if out.Instances == nil {
				out.Instances = make([]string, len(entries))
			}
			out.Instances[i] = e.Instance
		}
	}
	return render(c, fiber.StatusOK, out)
}

const (
	// These limit the concurrent log downloads of a manager, each of which holds a few MiB.
	maxDownloads     = 42
	maxUserDownloads = 32
	// downloadWait is how long a client may not read.
	downloadWait = time.Minute
)

var errDownloads = fault.New(fault.TooMany, "Too many log downloads are in progress. Try again later.")

// downloadLog sends the whole log as a file, piece by piece.
func (a *API) downloadLog(c *fiber.Ctx, actor auth.Actor) error {
	container := id(c, "container")
	format := c.Query("format", "text")
	if format != "text" && format != "jsonl" {
		return fault.Field("format", "The format must be text or jsonl.")
	}
	filter := logFilter(c)
	if err := filter.Validate(); err != nil {
		return err
	}
	if err := a.service.Apps.CheckLogDownload(actor, container); err != nil {
		return err
	}
	name, kind := container+".log", "text/plain; charset=utf-8"
	if format == "jsonl" {
		name, kind = container+".jsonl", "application/jsonl; charset=utf-8"
	}
	c.Set(fiber.HeaderContentType, kind)
	c.Set(fiber.HeaderContentDisposition, `attachment; filename="`+name+`"`)
	if c.Method() == fiber.MethodHead {
		return nil
	}
	leave, err := a.downloads.Try(actor.User.ID)
	if err != nil {
		c.Response().Header.Del(fiber.HeaderContentDisposition)
		return errDownloads
	}
	stream(c, func(out *bufio.Writer) error {
		defer leave()
		return a.service.Apps.WriteLog(out, actor, container, filter, format == "jsonl", time.Local)
	})
	return nil
}

// stream sends an answer piece by piece, for each of which the client has its own time. One that breaks off lacks its
// end.
func stream(c *fiber.Ctx, write func(out *bufio.Writer) error) {
	conn := c.Context().Conn()
	c.Context().SetBodyStreamWriter(func(out *bufio.Writer) {
		defer conn.SetWriteDeadline(time.Time{}) // the connection may serve another request
		to := bufio.NewWriterSize(&patient{out, conn}, 64<<10)
		if write(to) == nil {
			_ = to.Flush() // fails where the client has gone
		}
	})
}

// patient gives each piece its own time to be read.
type patient struct {
	out  *bufio.Writer
	conn net.Conn
}

func (p *patient) Write(piece []byte) (int, error) {
	if err := p.conn.SetWriteDeadline(time.Now().Add(downloadWait)); err != nil {
		return 0, err
	}
	n, err := p.out.Write(piece)
	if err == nil {
		err = p.out.Flush()
	}
	return n, err
}
