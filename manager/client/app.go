package client

import (
	"bytes"
	"context"
	"io"
	"net/http"
)

// App is a container as its visitors see it.
type App struct {
	UUID         string  `json:"sodar_uuid"`
	Title        string  `json:"title"`
	Description  string  `json:"description"`
	Project      string  `json:"project"`
	ProjectTitle string  `json:"project_title"`
	Favourite    bool    `json:"favourite"`
	Picture      *string `json:"picture"`       // URL path of the thumbnail
	DateUsed     *Time   `json:"date_last_use"` // by the caller
}

// Apps lists the apps that the caller may open: favourites first, then the most recently used.
func (c *Client) Apps(ctx context.Context) ([]App, error) {
	return call[[]App](ctx, c, get("/containers/api/apps"))
}

// AddFavourite adds an app to the caller's favourites.
func (c *Client) AddFavourite(ctx context.Context, container string) error {
	return c.exec(ctx, put("/containers/api/favourite/{container}", container))
}

// RemoveFavourite removes an app from the caller's favourites.
func (c *Client) RemoveFavourite(ctx context.Context, container string) error {
	return c.exec(ctx, del("/containers/api/favourite/{container}", container))
}

// Thumbnail streams an app's thumbnail. The caller must close the stream.
func (c *Client) Thumbnail(ctx context.Context, container string) (io.ReadCloser, error) {
	return c.download(ctx, get("/containers/api/picture/{container}", container))
}

// SetThumbnail sets an app's thumbnail from a PNG, JPEG or WebP image of up to 15 MiB.
func (c *Client) SetThumbnail(ctx context.Context, container string, image []byte) error {
	r := put("/containers/api/picture/{container}", container)
	return c.exec(ctx, r.content(http.DetectContentType(image), bytes.NewReader(image)))
}

// DeleteThumbnail deletes an app's thumbnail.
func (c *Client) DeleteThumbnail(ctx context.Context, container string) error {
	return c.exec(ctx, del("/containers/api/picture/{container}", container))
}
