package rsconnect

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/manager/auth"
	"kiosc/manager/service/bundles"
	"kiosc/manager/service/publishing"
)

// failedPrefix marks the ID of an upload or a task that consists of an error message.
const failedPrefix = "failed-"

// maxFailure keeps such an ID within the URL limits of reverse proxies.
const maxFailure = 2000 // bytes

// postponed turns an error into an ID for Quarto, which shows the cause of a failed task but not that of a failed
// request. It passes the ID of an upload on to the deployment, and that of a task on to follow.
func (s *Server) postponed(c *fiber.Ctx, id string, err error) (string, error) {
	if err == nil || !strings.HasPrefix(c.Get(fiber.HeaderUserAgent), "Deno/") {
		return id, err
	}
	c.Context().SetConnectionClose() // the rest of the body may be unread
	_, text := s.explain(c, err)
	return failedPrefix + base64.RawURLEncoding.EncodeToString([]byte(human.Truncate(text, maxFailure))), nil
}

func (s *Server) upload(c *fiber.Ctx, a auth.Actor) (any, error) {
	var number int64
	err := bundles.CheckLength(c.Request().Header.ContentLength())
	if strings.HasPrefix(c.Get(fiber.HeaderContentType), "multipart/") {
		err = fault.New(fault.Invalid, "Kiosc stores no metadata with an upload. Publish without the option --metadata.")
	}
	if err == nil {
		number, err = s.service.Publishing.Upload(c.UserContext(), a, id(c, "project"), id(c, "app"), s.body(c))
	}
	upload, err := s.postponed(c, strconv.FormatInt(number, 10), err)
	return fiber.Map{"id": upload, "content_guid": id(c, "app")}, err
}

func (s *Server) deploy(c *fiber.Ctx, a auth.Actor) (any, error) {
	var in struct {
		Bundle   json.RawMessage
		BundleID json.RawMessage `json:"bundle_id"`
		Activate *bool
	}
	if err := s.decode(c, &in); err != nil {
		return nil, err
	}
	task := strings.Trim(cmp.Or(string(in.BundleID), string(in.Bundle), "null"), `"`)
	if strings.HasPrefix(task, failedPrefix) {
		return fiber.Map{"task_id": task}, nil
	}
	number, ok := wholeNumber(strings.Replace(task, "null", "0", 1))
	switch {
	case !ok:
		return nil, errJSON
	case in.Activate != nil && !*in.Activate:
		return nil, fault.New(fault.Invalid, "Kiosc has no drafts. Publish without that option: visitors get the new "+
			"revision only after it responds.")
	}
	t, err := s.service.Publishing.Deploy(c.UserContext(), a, id(c, "project"), id(c, "app"), int64(number))
	task, err = s.postponed(c, fmt.Sprintf("%s_%d", t.App, t.Number), err)
	return fiber.Map{"id": task, "task_id": task}, err
}

// wholeNumber accepts an exponent, because R writes 100000 as 1e+05.
func wholeNumber(text string) (uint64, bool) {
	n, err := strconv.ParseFloat(text, 64)
	return uint64(n), err == nil && n >= 0 && n < 1<<53 && n == float64(uint64(n))
}

// maxWait bounds how long a request for a task is held.
const maxWait = 5 // seconds

type taskStatus struct {
	ID       string   `json:"id"`
	Output   []string `json:"output"`
	Last     uint64   `json:"last"`
	Finished bool     `json:"finished"`
	Code     int      `json:"code"`
	Error    string   `json:"error"`
}

var errNoTask = fault.New(fault.NotFound, "There is no such deployment.")

func (s *Server) follow(c *fiber.Ctx, a auth.Actor) (any, error) {
	p, err := s.progress(c, a)
	status := taskStatus{
		ID:       c.Params("task"),
		Output:   append([]string{}, p.Lines...),
		Last:     p.Next,
		Finished: p.Finished,
		Error:    p.Failure,
	}
	if p.Failure != "" {
		status.Code = 1
	}
	return status, err
}

func (s *Server) progress(c *fiber.Ctx, a auth.Actor) (p publishing.Progress, err error) {
	if encoded, failed := strings.CutPrefix(c.Params("task"), failedPrefix); failed {
		text, err := base64.RawURLEncoding.DecodeString(encoded)
		if err != nil || len(text) == 0 {
			return p, errNoTask
		}
		return publishing.Progress{Finished: true, Failure: string(text)}, nil
	}
	var t publishing.Task
	fields := strings.ReplaceAll(c.Params("task"), "_", " ")
	if _, err := fmt.Sscan(fields, &t.App, &t.Number); err != nil {
		return p, errNoTask
	}
	cursor, ok := wholeNumber(c.Query("first", "0"))
	wait, alsoOK := wholeNumber(c.Query("wait", "0"))
	if !ok || !alsoOK {
		return p, fault.New(fault.Invalid, "The parameters first and wait must be whole numbers.")
	}
	return s.service.Publishing.Follow(c.UserContext(), a, id(c, "project"), t, cursor,
		time.Duration(min(wait, maxWait))*time.Second)
}
