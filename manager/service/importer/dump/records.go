package dump

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"time"

	"github.com/google/uuid"
)

// ID is a UUID in its usual form; empty for null.
type ID string

// UnmarshalJSON implements json.Unmarshaler.
func (id *ID) UnmarshalJSON(text []byte) error {
	var given *string
	if err := json.Unmarshal(text, &given); err != nil || given == nil {
		*id = ""
		return err
	}
	parsed, err := uuid.Parse(*given)
	if err != nil {
		return errors.New("it contains an invalid UUID")
	}
	*id = ID(parsed.String())
	return nil
}

// Time is in UTC; zero for null.
type Time struct{ time.Time }

// UnmarshalJSON implements json.Unmarshaler.
func (t *Time) UnmarshalJSON(text []byte) error {
	if t.Time = (time.Time{}); bytes.Equal(text, []byte("null")) {
		return nil
	}
	if err := json.Unmarshal(text, &t.Time); err != nil {
		return errors.New("it contains an invalid timestamp")
	}
	if t.Time = t.UTC(); t.Year() < 0 || t.Year() > 9999 {
		return errors.New("it contains a timestamp outside the years 0 to 9999")
	}
	return nil
}

// The things are as the original's tables have them; null is the zero value.
type (
	// User is a person.
	User struct {
		UUID      ID       `json:"uuid"`
		Name      string   `json:"name"`
		FullName  string   `json:"full_name"`
		FirstName string   `json:"first_name"`
		LastName  string   `json:"last_name"`
		Email     string   `json:"email"`
		Password  string   `json:"password"` // hash in Django's form; with ! before it for none
		Superuser bool     `json:"superuser"`
		Active    bool     `json:"active"`
		Created   Time     `json:"created"`
		Groups    []string `json:"groups"`
		Emails    []string `json:"emails"` // further ones, that were verified
		OpenID    []OpenID `json:"openid"`
	}
	// OpenID is who a user is at a provider.
	OpenID struct {
		Subject string `json:"subject"`
		Claims  string `json:"claims"` // of the last token: JSON in base64
	}
	// Owner is the role of a project's owner.
	Owner struct {
		UUID ID `json:"uuid"`
		User ID `json:"user"`
	}
	// Project is a project or a category, which comes before what is in it.
	Project struct {
		UUID         ID                `json:"uuid"`
		Parent       ID                `json:"parent"`
		Title        string            `json:"title"`
		Type         string            `json:"type"`
		Description  string            `json:"description"`
		Readme       string            `json:"readme"`
		Archive      bool              `json:"archive"`
		PublicAccess string            `json:"public_access"`
		Created      Time              `json:"created"`
		Owners       []Owner           `json:"owners"`
		Upstream     bool              `json:"upstream"`
		Settings     map[string]string `json:"settings"`
	}
	// Role is the role of somebody who doesn't own the project.
	Role struct {
		UUID    ID     `json:"uuid"`
		Project ID     `json:"project"`
		User    ID     `json:"user"`
		Role    string `json:"role"`
	}
	// Site is a remote site.
	Site struct {
		UUID        ID                `json:"uuid"`
		Name        string            `json:"name"`
		URL         string            `json:"url"`
		Mode        string            `json:"mode"`
		Description string            `json:"description"`
		Secret      string            `json:"secret"`
		Projects    map[string]string `json:"projects"` // levels by project
	}
	// Invite is one that can still be accepted.
	Invite struct {
		UUID    ID     `json:"uuid"`
		Project ID     `json:"project"`
		Role    string `json:"role"`
		Email   string `json:"email"`
		Message string `json:"message"`
		Issuer  string `json:"issuer"`
		Secret  string `json:"secret"`
		Created Time   `json:"created"`
		Expires Time   `json:"expires"`
	}
	// Setting counts the values of a setting that doesn't move in.
	Setting struct {
		Name  string `json:"name"`
		Count int    `json:"count"`
	}
	// Definition is what containers and templates have in common.
	Definition struct {
		UUID             ID              `json:"uuid"`
		Project          ID              `json:"project"` // empty for a template of the site
		Title            string          `json:"title"`
		Description      string          `json:"description"`
		Repository       string          `json:"repository"`
		Tag              string          `json:"tag"`
		Port             int             `json:"container_port"`
		Path             string          `json:"container_path"`
		HeartbeatURL     string          `json:"heartbeat_url"`
		Timeout          int             `json:"timeout"`
		Environment      json.RawMessage `json:"environment"` // of any kind
		Command          string          `json:"command"`
		MaxRetries       *int            `json:"max_retries"`
		InactiveAfter    int             `json:"inactivity_threshold"`
		RegistryUser     string          `json:"registry_user"`
		RegistryPassword string          `json:"registry_password"`
		Created          Time            `json:"date_created"`
		Modified         Time            `json:"date_modified"`
	}
	// Template is one of the site or of a project.
	Template struct {
		Definition
		Source ID `json:"source"`
	}
	// Container is an app.
	Container struct {
		Definition
		SecretKeys string `json:"environment_secret_keys"`
		State      string `json:"state"`
		DockerID   string `json:"container_id"`
		Template   ID     `json:"template"`
		Last       struct {
			Action string `json:"action"`
			User   string `json:"user"`
			Time   Time   `json:"time"`
		} `json:"last"`
	}
	// Folder comes before what is in it.
	Folder struct {
		UUID        ID     `json:"uuid"`
		Project     ID     `json:"project"`
		Folder      ID     `json:"folder"`
		Name        string `json:"name"`
		Description string `json:"description"`
		Owner       ID     `json:"owner"`
		Modified    Time   `json:"modified"`
	}
	// File is a small file.
	File struct {
		Folder
		ContentType *string   `json:"content_type"` // nil where the database has no content
		Pieces      int       `json:"pieces"`
		Public      bool      `json:"public"`
		Content     io.Reader `json:"-"` // see Reader.Next
	}
	// Hyperlink is a link among the small files.
	Hyperlink struct {
		UUID    ID     `json:"uuid"`
		Project ID     `json:"project"`
		Name    string `json:"name"`
		URL     string `json:"url"`
	}
	// LogLine is a line of a container's log. They come by container, and in the order of time.
	LogLine struct {
		Container ID     `json:"container"`
		Row       int64  `json:"row"`
		Time      Time   `json:"time"`
		Level     string `json:"level"`
		Process   string `json:"process"`
		User      string `json:"user"`
		Text      string `json:"text"`
	}
	// Event is how something began, or how it ended. They come in the order of time.
	Event struct {
		UUID        ID                         `json:"uuid"` // the same for beginning and end
		Row         int64                      `json:"row"`
		Time        Time                       `json:"time"`
		End         bool                       `json:"end"`
		Project     ID                         `json:"project"`
		User        string                     `json:"user"`
		App         string                     `json:"app"`
		Name        string                     `json:"name"`
		Description string                     `json:"description"`
		Status      string                     `json:"status"`
		Classified  bool                       `json:"classified"`
		Extra       map[string]json.RawMessage `json:"extra"`
		Objects     []EventObject              `json:"objects"`
	}
	// EventObject is what an event is about.
	EventObject struct {
		Label string `json:"label"`
		Name  string `json:"name"`
		Model string `json:"model"`
		UUID  ID     `json:"uuid"`
	}
	// Token is an API token.
	Token struct {
		SHA512  string `json:"sha512"`
		User    ID     `json:"user"`
		Label   string `json:"label"`
		Created Time   `json:"created"`
		Expires Time   `json:"expires"`
	}
)
