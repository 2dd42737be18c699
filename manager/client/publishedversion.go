package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// PublishedVersion is a frozen revision of an app at a permanent URL.
type PublishedVersion struct {
	// UUID also addresses the version in the routes that start, stop and share a container, or read its log.
	UUID    string `json:"sodar_uuid"`
	Project string `json:"project"`
	// Container is the app. It is null for an imported version without one.
	Container *string `json:"container"`
	Name      string  `json:"name"`
	Title     string  `json:"title"`
	Revision  uint64  `json:"revision"`
	URL       string  `json:"url"`
	// Status is asleep, withdrawn, or the status of a container.
	Status    string  `json:"status"`
	AppStatus string  `json:"app_status,omitempty"` // withdrawn, or as in Readiness
	Published Time    `json:"date_published"`
	User      *string `json:"user"`
	VersionContents
	Withdrawal *VersionWithdrawal `json:"withdrawal"`
	// Public means that anyone can open the URL, as long as the site allows public versions.
	Public    bool          `json:"public"`
	LastCheck *VersionCheck `json:"last_check"`
	// Unprotected is set if the content store cannot restore the version, and has the problem and the remedy.
	Unprotected string `json:"unprotected,omitempty"`
}

// VersionCheck is the result of a version's scheduled check.
type VersionCheck struct {
	Date Time `json:"date"`
	// Result is passed, failed or skipped.
	Result string `json:"result"`
	// Reason is empty for users who may not read the log.
	Reason string `json:"reason"`
}

// The statuses that only versions have.
const (
	VersionAsleep    = "asleep"
	VersionWithdrawn = "withdrawn"
)

// VersionContents lists what a version holds, and what can still change its responses.
type VersionContents struct {
	Frozen    []VersionItem `json:"frozen"`
	NotFrozen []VersionItem `json:"not_frozen"`
}

// VersionItem is something that a version depends on.
type VersionItem struct {
	// Kind is image, code, dependencies, volume, small_file, data_mount, personal_volume, secret, url, constraint or
	// runtime.
	Kind string `json:"kind"`
	Name string `json:"name"`
	// Size is in bytes, and 0 if it is unknown.
	Size int64  `json:"size"`
	Text string `json:"text"`
}

// VersionWithdrawal describes the end of a version.
type VersionWithdrawal struct {
	Date   Time   `json:"date"`
	User   string `json:"user"`
	Reason string `json:"reason"`
}

// VersionPlan describes the version that publishing would add.
type VersionPlan struct {
	Revision uint64 `json:"revision"`
	VersionContents
}

// PublishInput selects what to publish.
type PublishInput struct {
	Name string `json:"name"`
	// Revision defaults to the current one.
	Revision uint64 `json:"revision,omitempty"`
	// Progress requests one PublishEvent per line. Publishing continues if that response is closed.
	Progress bool `json:"progress,omitempty"`
}

// PublishEvent reports progress. The last one has a version or an error.
type PublishEvent struct {
	// Operation is the ID with which publishing can be canceled or awaited. Earlier managers do not send it.
	Operation string            `json:"operation,omitempty"`
	Step      string            `json:"step,omitempty"`
	Bytes     int64             `json:"bytes,omitempty"`
	Version   *PublishedVersion `json:"version,omitempty"`
	Error     string            `json:"error,omitempty"`
	// Status is the HTTP status code that corresponds to Error.
	Status int `json:"status,omitempty"`
}

// WithdrawInput has the optional reason that the version's URL shows.
type WithdrawInput struct {
	Reason string `json:"reason"`
}

// Versions lists an app's versions, including withdrawn ones, newest first.
func (c *Client) Versions(ctx context.Context, container string) ([]PublishedVersion, error) {
	return call[[]PublishedVersion](ctx, c, get("/containers/api/versions/{container}", container))
}

// ProjectVersions lists a project's versions that are not withdrawn, newest first.
func (c *Client) ProjectVersions(ctx context.Context, project string) ([]PublishedVersion, error) {
	return call[[]PublishedVersion](ctx, c, get("/containers/api/versions/project/{project}", project))
}

// PublishedVersion returns a version.
func (c *Client) PublishedVersion(ctx context.Context, version string) (PublishedVersion, error) {
	return call[PublishedVersion](ctx, c, get("/containers/api/version/{version}", version))
}

// PlanVersion previews Publish. The name is optional.
func (c *Client) PlanVersion(ctx context.Context, container string, in PublishInput) (VersionPlan, error) {
	return call[VersionPlan](ctx, c, get("/containers/api/versions/{container}/plan", container).
		param("name", in.Name).param("revision", in.Revision))
}

// Publish freezes a revision as a version, which can take minutes. It continues if ctx ends; cancel
// PublishEvent.Operation to stop it. progress is optional.
func (c *Client) Publish(ctx context.Context, container string, in PublishInput,
	progress func(PublishEvent)) (v PublishedVersion, err error) {
	in.Progress = true // its lines also keep the connection from timing out
	body, err := c.download(ctx, post("/containers/api/versions/{container}", container).json(in))
	if err != nil {
		return v, err
	}
	defer body.Close()
	for lines := json.NewDecoder(body); ; {
		var event struct {
			PublishEvent
			Version json.RawMessage `json:"version"`
		}
		switch err := lines.Decode(&event); {
		case errors.Is(err, io.EOF):
			return v, fmt.Errorf("reading the manager's response: %w", io.ErrUnexpectedEOF)
		case err != nil:
			return v, err
		case event.Error != "":
			return v, &Error{StatusCode: event.Status, Message: event.Error}
		case event.Version != nil:
			if c.cfg.OnResponse != nil {
				c.cfg.OnResponse(event.Version)
			}
			err = json.Unmarshal(event.Version, &v)
			return v, err
		case progress != nil:
			progress(event.PublishEvent)
		}
	}
}

// WithdrawVersion removes a version for good. Its URL then shows that it was withdrawn.
func (c *Client) WithdrawVersion(ctx context.Context, version string, in WithdrawInput) (PublishedVersion, error) {
	return call[PublishedVersion](ctx, c, post("/containers/api/version/{version}/withdraw", version).json(in))
}
