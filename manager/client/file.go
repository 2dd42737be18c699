package client

import (
	"context"
	"io"
)

// Folder is a folder of small files.
type Folder struct {
	Name         string  `json:"name"`
	Parent       *string `json:"folder"` // nil at the top level
	Owner        string  `json:"owner"`
	Project      string  `json:"project"`
	Flag         *string `json:"flag"` // always nil
	Description  string  `json:"description"`
	DateModified Time    `json:"date_modified"`
	UUID         string  `json:"sodar_uuid"`
}

// File is a small file. It has all fields of a folder.
type File struct {
	Folder
	PublicURL   bool    `json:"public_url"` // always false
	Secret      *string `json:"secret"`     // always nil
	Size        int64   `json:"size"`       // bytes
	ContentType string  `json:"content_type"`
	Hash        string  `json:"sha256"`
}

// FileInput creates or updates a file or folder. Unset and nil fields are not sent.
type FileInput struct {
	Name        Optional[string] `json:"name,omitzero"`
	Folder      *string          `json:"folder,omitempty"` // "" for the top level
	Description *string          `json:"description,omitempty"`
}

// Folders lists all folders of a project.
func (c *Client) Folders(ctx context.Context, project string) ([]Folder, error) {
	return call[[]Folder](ctx, c, get("/files/api/folder/list-create/{project}", project))
}

// Folder returns a folder.
func (c *Client) Folder(ctx context.Context, folder string) (Folder, error) {
	return call[Folder](ctx, c, get("/files/api/folder/retrieve-update-destroy/{folder}", folder))
}

// CreateFolder creates a folder. Name is required.
func (c *Client) CreateFolder(ctx context.Context, project string, in FileInput) (Folder, error) {
	return call[Folder](ctx, c, post("/files/api/folder/list-create/{project}", project).json(in))
}

// UpdateFolder changes the fields that are set.
func (c *Client) UpdateFolder(ctx context.Context, folder string, in FileInput) (Folder, error) {
	return call[Folder](ctx, c, patch("/files/api/folder/retrieve-update-destroy/{folder}", folder).json(in))
}

// DeleteFolder deletes an empty folder.
func (c *Client) DeleteFolder(ctx context.Context, folder string) error {
	return c.exec(ctx, del("/files/api/folder/retrieve-update-destroy/{folder}", folder))
}

// Files lists all files of a project.
func (c *Client) Files(ctx context.Context, project string) ([]File, error) {
	return call[[]File](ctx, c, get("/files/api/file/list-create/{project}", project))
}

// File returns a file's metadata.
func (c *Client) File(ctx context.Context, file string) (File, error) {
	return call[File](ctx, c, get("/files/api/file/retrieve-update-destroy/{file}", file))
}

// UploadFile creates a file from a stream. Name is required.
func (c *Client) UploadFile(ctx context.Context, project string, in FileInput, content io.Reader) (File, error) {
	return upload[File](ctx, c, post("/files/api/file/list-create/{project}", project).form(in, in.Name.Value, content))
}

// ReplaceFileContent replaces a file's content. The filename describes the upload; the file keeps its name.
func (c *Client) ReplaceFileContent(ctx context.Context, file, filename string, content io.Reader) (File, error) {
	r := patch("/files/api/file/retrieve-update-destroy/{file}", file)
	return upload[File](ctx, c, r.form(FileInput{}, filename, content))
}

// UpdateFile changes the fields that are set.
func (c *Client) UpdateFile(ctx context.Context, file string, in FileInput) (File, error) {
	return call[File](ctx, c, patch("/files/api/file/retrieve-update-destroy/{file}", file).json(in))
}

// DownloadFile streams a file's content. The caller must close the stream.
func (c *Client) DownloadFile(ctx context.Context, file string) (io.ReadCloser, error) {
	return c.download(ctx, get("/files/api/file/serve/{file}", file))
}

// DeleteFile deletes a file.
func (c *Client) DeleteFile(ctx context.Context, file string) error {
	return c.exec(ctx, del("/files/api/file/retrieve-update-destroy/{file}", file))
}
