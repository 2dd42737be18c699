package client

import "context"

// ImageAllowList restricts the images of the site's containers.
type ImageAllowList = ImageAllowListOf[string]

// ImageAllowListOf is ImageAllowList with messages of type T.
type ImageAllowListOf[T ~string] struct {
	Patterns   []string                   `json:"patterns"` // empty allows all images
	NotAllowed []DisallowedContainerOf[T] `json:"not_allowed"`
	// AllowPushed means that the patterns also admit pushed and imported images. It is false without patterns.
	AllowPushed bool `json:"allow_pushed,omitempty"`
}

// DisallowedContainer is a container whose image is no longer allowed. It may run, but cannot be started.
type DisallowedContainer = DisallowedContainerOf[string]

// DisallowedContainerOf is DisallowedContainer with messages of type T.
type DisallowedContainerOf[T ~string] struct {
	ID           string `json:"sodar_uuid"`
	Title        string `json:"title"`
	Project      string `json:"project"`
	ProjectTitle string `json:"project_title"`
	Image        string `json:"image"`
	State        T      `json:"state"`
	AppStatus    T      `json:"app_status,omitempty"` // see Readiness
	Pushed       bool   `json:"pushed,omitempty"`     // the image was pushed or imported
}

// ImageAllowListInput replaces the allow-list.
type ImageAllowListInput struct {
	Patterns []string `json:"patterns"` // with * and **; an empty, non-nil list allows all images
	// AllowPushed lets the patterns admit pushed and imported images. If it is omitted, the setting stays as it is.
	AllowPushed *bool `json:"allow_pushed,omitempty"`
}

// ImageAllowList returns the image allow-list.
func (c *Client) ImageAllowList(ctx context.Context) (ImageAllowList, error) {
	return call[ImageAllowList](ctx, c, get("/containers/api/image-allow-list"))
}

// SetImageAllowList replaces the image allow-list.
func (c *Client) SetImageAllowList(ctx context.Context, in ImageAllowListInput) (ImageAllowList, error) {
	return call[ImageAllowList](ctx, c, put("/containers/api/image-allow-list").json(in))
}
