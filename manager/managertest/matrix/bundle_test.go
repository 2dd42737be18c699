package matrix_test

import (
	"archive/tar"
	"bytes"
	"slices"
	"strings"

	"github.com/google/uuid"

	"kiosc/manager/auth"
	"kiosc/manager/service/deploy"
)

// emptyFileIndex describes a bundle that needs no content.
const emptyFileIndex = `[{"path":"a",` +
	`"digest":"sha256:e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"}]`

// bundleContents are what withFile sends, by the value of its field.
var bundleContents = map[string]string{"paths": `["a"]`, "report": "hello", "index": emptyFileIndex, "changes": func() string {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	_ = w.WriteHeader(&tar.Header{Name: "index.json", Size: int64(len(emptyFileIndex))})
	_, _ = w.Write([]byte(emptyFileIndex))
	_ = w.Close()
	return out.String()
}()}

var bundleOperations = []operation{
	{
		name:  "upload code",
		right: auth.EditContainer,
		call: func(c *cell, a auth.Actor) error {
			u, err := c.Service.Bundles.NewUpload(a, c.place.id)
			if err == nil {
				u.Close()
			}
			return err
		},
		rest: []string{"POST /files/api/bundles/upload/{project} file:name=a"},
		pages: []string{"POST /files/code/select/{project} file:base=paths",
			"POST /files/code/upload/{project} file:base=report",
			"POST /containers/deploy/{project} bundle={bundle}&title=Report&reviewed=new"},
	},
	{
		name:  "plan an upload of code",
		right: auth.EditContainer,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Bundles.Plan(c.ctx, a, c.place.id, "", strings.NewReader(emptyFileIndex))
			return err
		},
		rest: []string{"POST /files/api/bundles/plan/{project} file:base=index"},
	},
	{
		name:  "upload changed code",
		right: auth.EditContainer,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Bundles.UploadChanges(c.ctx, a, c.place.id, "", strings.NewReader(bundleContents["changes"]))
			return err
		},
		rest: []string{"POST /files/api/bundles/changes/{project} file:base=changes"},
	},
	{
		name:  "deploy code",
		right: auth.EditContainer,
		call: func(c *cell, a auth.Actor) error {
			in := deploy.Input{Title: uuid.NewString(), Bundle: c.id("bundle")}
			_, err := c.Service.Deploy.Deploy(c.ctx, a, c.place.id, in)
			return err
		},
		rest: []string{`POST /containers/api/deploy/{project} {"title":"Deployed","bundle":"{bundle}","dry_run":true}`},
	},
	{
		name:  "read code",
		right: auth.ViewLogs,
		call: func(c *cell, a auth.Actor) error {
			body, err := c.Service.Bundles.Download(c.ctx, a, c.place.id, c.id("bundle"))
			if err == nil {
				body.Close()
			}
			return err
		},
		rest: []string{"GET /containers/api/bundles/files/{project}/{bundle}",
			"GET /containers/api/bundles/download/{project}/{bundle}"},
	},
	{
		name:  "show the code of an app",
		right: auth.ViewLogs,
		sees:  auth.ViewContainer,
		pages: []string{"GET /containers/code/{deployed}", "GET /containers/code/{deployed}/download"},
	},
	{
		name:  "compare revisions",
		right: auth.ViewLogs,
		sees:  auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Deploy.Diff(c.ctx, a, c.id("deployed"), 0, 0, "")
			return err
		},
		rest:  []string{"GET /containers/api/diff/{deployed}"},
		pages: []string{"GET /containers/diff/{deployed}"},
	},
	{
		name:  "list the packages of a revision",
		right: auth.ViewLogs,
		sees:  auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Deploy.Packages(c.ctx, a, c.id("deployed"), 0)
			return err
		},
		rest:  []string{"GET /containers/api/packages/{deployed}"},
		pages: []string{"GET /containers/packages/{deployed}"},
	},
	{
		name:  "view usage statistics",
		right: auth.ViewLogs,
		sees:  auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Apps.Statistics(a, c.id("deployed"), "", "")
			return err
		},
		rest:  []string{"GET /containers/api/statistics/{deployed}"},
		pages: []string{"GET /containers/statistics/{deployed}", "GET /containers/statistics/{deployed}?format=csv"},
	},
	{
		name:  "list the most used and the unused apps",
		right: auth.Administer,
		in:    once,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Apps.Ranking(a, 30, true, slices.Clone)
			return err
		},
		rest:  []string{"GET /containers/api/site-statistics"},
		pages: []string{"GET /kioscadmin/overview/statistics"},
	},
}
