package matrix_test

import (
	"bytes"
	"os"

	"kiosc/manager/auth"
	"kiosc/manager/service/versions"
)

// versionArchive is what withFile sends with the field app. If it is missing, the imports fail.
var versionArchive, _ = os.ReadFile("../../../cluster/versionarchive/testdata/format-1.tar.gz")

var archiveOperations = []operation{
	{
		name:  "export a version",
		right: auth.ExportVersion,
		sees:  auth.ViewContainer,
		call: func(c *cell, a auth.Actor) error {
			archive, err := c.Service.Versions.Export(c.ctx, a, c.id("version"))
			if err == nil {
				archive.Close()
			}
			return err
		},
		rest:  []string{"POST /containers/api/version/{version}/export"},
		pages: []string{"GET /containers/export/{version}", "POST /containers/export/{version}"},
	},
	{
		name:  "import a version",
		right: auth.PublishVersion,
		call: func(c *cell, a auth.Actor) error {
			_, err := c.Service.Versions.Import(c.ctx, a, c.place.id, versions.ImportInput{App: c.id("publishable")},
				bytes.NewReader(versionArchive))
			return err
		},
		rest:  []string{"POST /containers/api/versions/import/{project} file:app={publishable}"},
		pages: []string{"GET /containers/import/{project}", "POST /containers/import/{project} file:app={publishable}"},
	},
}
