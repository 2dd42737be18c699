package client

import (
	"context"
	"io"
	"time"
)

// ImportVersionInput holds the options of an import. In a form, they must precede the file.
type ImportVersionInput struct {
	App  string `json:"app,omitempty"`  // ID of the container that gets the version
	Name string `json:"name,omitempty"` // replaces the name in the archive
	// Secrets has a value for each secret variable, as a JSON object or as NAME=value lines.
	Secrets string `json:"secrets,omitempty"`
	// SkipDataMounts drops the data mounts that the project does not have, instead of failing.
	SkipDataMounts bool `json:"skip_data_mounts,omitempty"`
}

// ImportedVersion is the result of an import.
type ImportedVersion struct {
	PublishedVersion
	Warnings []string `json:"warnings"`
}

// ExportVersion streams the archive of a published version. It is complete only if reading ends with io.EOF. The caller
// must close the stream.
func (c *Client) ExportVersion(ctx context.Context, version string) (io.ReadCloser, error) {
	return c.download(ctx, post("/containers/api/version/{version}/export", version))
}

// ImportVersion uploads an archive, which may be compressed, and adds its version to a project.
func (c *Client) ImportVersion(ctx context.Context, project string, in ImportVersionInput,
	archive io.Reader) (ImportedVersion, error) {
	r := post("/containers/api/versions/import/{project}", project).form(in, "version.tar", archive)
	r.extraTime = 2 * time.Hour // the manager copies the content to its store before it responds
	return upload[ImportedVersion](ctx, c, r)
}
