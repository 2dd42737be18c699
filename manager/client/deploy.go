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
	// Message optionally describes the revision.
	Message string `json:"revision_message,omitempty"`
	// Settings override Config. Variables and secret keys are added to the existing ones.
	Settings SpecInput `json:"settings,omitzero"`
	// UpdatePackages installs the newest packages that the folder allows, even if it is unchanged.
	UpdatePackages bool `json:"update_packages,omitempty"`
	DryRun         bool `json:"dry_run,omitempty"`
}

// LocalFolder describes code that has not been uploaded.
type LocalFolder struct {
	Files []BundleFile `json:"files"`
	// Matches are the runtimes whose detection rules match the files.
	Matches []RuntimeMatch `json:"matches,omitempty"`
	// Hits has the files whose text matches, by the regular expression of a detection rule. It takes precedence over
	// Matches, which cover only the top folder.
	Hits map[string][]string `json:"hits,omitzero"`
	// Unread is the first file that was beyond the limits of that search.
	Unread string `json:"unread,omitempty"`
	// IgnoreChecked means that the client has rejected a .kioscignore that it could not read as Unicode.
	IgnoreChecked bool `json:"checked,omitempty"`
	// Summarizes means that the client derives the dependencies and their warnings from Deployment.Environment.
	Summarizes bool `json:"summarizes,omitempty"`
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
	// Container, URL and ShortURL are nil in the dry run of a new container.
	Container *string `json:"container"`
	URL       *string `json:"url"`
	ShortURL  *string `json:"short_url"` // for people; it starts the app if necessary
	Title     string  `json:"title"`
	Runtime   *string `json:"runtime"`
	MainFile  *string `json:"main_file"`
	// RuntimeSource and MainFileSource are "request", "kiosc.yaml", "app" or "detection".
	RuntimeSource  *string `json:"runtime_source"`
	MainFileSource *string `json:"main_file_source"`
	// Dependencies is nil for a static site, for an unknown language, and in the dry run of a LocalFolder.
	Dependencies *Dependencies `json:"dependencies"`
	// Environment is set only in the dry run of a LocalFolder that Summarizes.
	Environment *EnvironmentSettings `json:"environment,omitempty"`
	Bundle      string               `json:"bundle"`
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
	// Notes need no action.
	Notes []string `json:"notes"`
	// LogPosition is for LogAfter, and precedes the log lines of the deployment.
	LogPosition uint64 `json:"log_position"`
}

// SettingChange is a changed field or environment variable, in the notation of the form. Secrets are "<masked>".
type SettingChange struct {
	Field    string  `json:"field"`
	Variable *string `json:"variable"`
	Before   string  `json:"before"`
	After    string  `json:"after"`
	// FromRuntime means that the runtime has set the value.
	FromRuntime bool `json:"from_runtime"`
}

// Dependencies are the interpreter and the packages that a deployment asks for.
type Dependencies struct {
	// Built means that Kiosc builds the environment. Otherwise, the image has the interpreter.
	Built bool `json:"built"`
	// Language is "python" or "r".
	Language string `json:"language"`
	// Version is that of the interpreter. It is empty for an unknown image.
	Version string `json:"version"`
	// VersionSource is the path of a file, "pins", "default" or "image".
	VersionSource string `json:"version_source"`
	// Sources are the paths of the dependency files that are used, and "code".
	Sources  []string      `json:"sources"`
	Packages []Requirement `json:"packages"`
}

// Requirement is a package that a deployment asks for.
type Requirement struct {
	Name string `json:"name"`
	// Version is an exact pin, and Range any other restriction.
	Version string `json:"version,omitempty"`
	Range   string `json:"range,omitempty"`
	// Ecosystem is "python", "r" or "conda".
	Ecosystem string `json:"ecosystem"`
	// Source is the path of a file, "code" or "runtime".
	Source string `json:"source"`
}

// EnvironmentSettings are what a client needs besides its files to derive the Dependencies.
type EnvironmentSettings struct {
	Repository     string `json:"repository"`
	Tag            string `json:"tag"`
	InstallCommand string `json:"install_command"`
	LockFile       string `json:"lock_file"`
	// Framework lists the packages of the runtime, such as "python:dash".
	Framework []string `json:"framework"`
	// StockImage means that the image is the one of a built-in runtime.
	StockImage bool `json:"stock_image"`
	// Advice says how to get a built environment. Fallback means that the site prevents one.
	Advice   string `json:"advice"`
	Fallback bool   `json:"fallback"`
}

// Candidate is an app in a folder. To choose it, repeat the deployment with its runtime and main file.
type Candidate struct {
	Runtime string `json:"runtime"`
	// MainFile is nil if the runtime needs none.
	MainFile *string `json:"main_file"`
}

// Deploy creates or updates a container and starts it, without waiting for the app. Repeating it changes nothing.
func (c *Client) Deploy(ctx context.Context, project string, in DeployInput) (Deployment, error) {
	return call[Deployment](ctx, c, post("/containers/api/deploy/{project}", project).json(in))
}
