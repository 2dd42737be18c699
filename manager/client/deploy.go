package client

import "context"

// DeployInput creates or updates a container from a bundle.
type DeployInput struct {
	// Container selects the container to update. Without it, the title selects or creates one: Title, else that of
	// Config, else DefaultTitle.
	Container    string `json:"container,omitempty"`
	Title        string `json:"title,omitempty"`
	DefaultTitle string `json:"default_title,omitempty"`
	// Bundle is the ID of the uploaded code. A dry run can have Folder instead.
	Bundle string       `json:"bundle,omitempty"`
	Folder *LocalFolder `json:"folder,omitempty"`
	// Runtime defaults to that of Config, then to the container's, then to the one that matches the files.
	Runtime string `json:"runtime,omitempty"`
	// Config is the text of kiosc.yaml.
	Config string `json:"config,omitempty"`
	// Settings override Config. Variables and secret keys are added to the existing ones.
	Settings SpecInput `json:"settings,omitzero"`
	DryRun   bool      `json:"dry_run,omitempty"`
}

// LocalFolder describes code that has not been uploaded.
type LocalFolder struct {
	Files []BundleFile `json:"files"`
	// Matches are the runtimes whose detection rules match the files.
	Matches []RuntimeMatch `json:"matches,omitempty"`
	// IgnoreChecked means that the client has rejected a .kioscignore that it could not read as Unicode.
	IgnoreChecked bool `json:"checked,omitempty"`
}

// RuntimeMatch is a runtime with the files that its detection rule matches.
type RuntimeMatch struct {
	Runtime string   `json:"runtime"`
	Files   []string `json:"files"`
	// Best means that no other runtime takes precedence.
	Best bool `json:"best,omitempty"`
}

// Deployment is what a deployment has done, or what a dry run would do.
type Deployment struct {
	// Container and URL are nil in the dry run of a new container.
	Container *string `json:"container"`
	URL       *string `json:"url"`
	Title     string  `json:"title"`
	Runtime   *string `json:"runtime"`
	Bundle    string  `json:"bundle"`
	// Base is the container's bundle before the deployment.
	Base *string `json:"base"`
	// Revision has the deployed code and settings. It is nil in a dry run.
	Revision *uint64 `json:"revision"`
	// Number is that of the container's DeploymentStatus, which has the outcome. It is nil if there is nothing to do.
	Number *uint64 `json:"number"`
	// Created means that the container is new, and Changed that its code or settings are.
	Created bool `json:"created"`
	Changed bool `json:"changed"`
	// Starts means that instances start or restart.
	Starts   bool            `json:"starts"`
	Settings []SettingChange `json:"settings"`
	Warnings []string        `json:"warnings"`
	// LogPosition is for LogAfter, and precedes the log lines of the deployment.
	LogPosition uint64 `json:"log_position"`
}

// SettingChange is a changed field or environment variable, in the notation of the form. Secrets are "<masked>".
type SettingChange struct {
	Field    string  `json:"field"`
	Variable *string `json:"variable"`
	Before   string  `json:"before"`
	After    string  `json:"after"`
}

// Deploy creates or updates a container and starts it, without waiting for the app. Repeating it changes nothing.
func (c *Client) Deploy(ctx context.Context, project string, in DeployInput) (Deployment, error) {
	return call[Deployment](ctx, c, post("/containers/api/deploy/{project}", project).json(in))
}
