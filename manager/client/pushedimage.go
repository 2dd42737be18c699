package client

import (
	"context"
	"io"
	"time"
)

// Image is a project's image in the image archive.
type Image struct {
	Name string `json:"name"`
	// ID is the digest of its configuration, and Manifest that of its OCI manifest in the content store.
	ID       string `json:"id"`
	Manifest string `json:"manifest"`
	Platform string `json:"platform"`
	Size     int64  `json:"size"` // uncompressed bytes
	// Pushed is false for an image that was archived automatically. Current marks the latest push under its name.
	Pushed   bool   `json:"pushed"`
	Current  bool   `json:"current"`
	PushedBy string `json:"pushed_by"`
	UsedBy   string `json:"used_by"` // title of a container that needs it
	Created  Time   `json:"date_created"`
	// Unprotected is set if the content store cannot restore the image, and has the problem and the remedy.
	Unprotected string `json:"unprotected,omitempty"`
	// Warnings are only in the response to a push.
	Warnings []string `json:"warnings,omitempty"`
}

// ImageBlob is the configuration or an uncompressed layer of an image.
type ImageBlob struct {
	Digest string `json:"digest"`
	Size   int64  `json:"size"`
}

// ImageUploadInput announces an image.
type ImageUploadInput struct {
	Name  string      `json:"name"`
	Blobs []ImageBlob `json:"blobs"`
}

// ImageUpload lists the digests of the blobs that the project does not have yet.
type ImageUpload struct {
	Missing []string `json:"missing"`
}

// ImageInput names an image whose blobs have been uploaded.
type ImageInput struct {
	Name   string `json:"name"`
	Config string `json:"config"` // digest
}

// Images lists a project's pushed and archived images.
func (c *Client) Images(ctx context.Context, project string) ([]Image, error) {
	return call[[]Image](ctx, c, get("/containers/api/images/{project}", project))
}

// StartImageUpload begins or resumes a push.
func (c *Client) StartImageUpload(ctx context.Context, project string, in ImageUploadInput) (ImageUpload, error) {
	return call[ImageUpload](ctx, c, post("/containers/api/images/upload/{project}", project).json(in))
}

// UploadImageBlob sends a blob that StartImageUpload has reported as missing. The content may be compressed with gzip.
func (c *Client) UploadImageBlob(ctx context.Context, project, digest string, content io.Reader) error {
	r := post("/files/api/image-blob/{project}/{digest}", project, digest).form(struct{}{}, "blob", content)
	r.extraTime = 5 * time.Minute // for the store to flush a large layer
	_, err := upload[any](ctx, c, r)
	return err
}

// CreateImage completes a push.
func (c *Client) CreateImage(ctx context.Context, project string, in ImageInput) (Image, error) {
	return call[Image](ctx, c, post("/containers/api/images/{project}", project).json(in))
}

// DeleteImage removes a pushed image by its name or ID.
func (c *Client) DeleteImage(ctx context.Context, project, image string) error {
	return c.exec(ctx, del("/containers/api/images/{project}", project).param("image", image))
}
