package spec

import (
	"strings"

	"kiosc/cluster/validate"

	"github.com/kballard/go-shellquote"
)

// Masked stands for a secret value wherever one would be shown.
const Masked = "<masked>"

// Limits of what people enter, in characters unless said otherwise.
const (
	MaxTitle       = 512
	MaxDescription = 64 << 10 // bytes
	MaxRepository  = 512
	MaxTag         = 128
	MaxPath        = 512
	MaxEnvironment = 128 << 10 // bytes
	MaxCommand     = 32 << 10  // bytes
	MaxTimeout     = 3600      // seconds
	MaxRetries     = 100       //
	MaxInactivity  = 3650      // days
	// MinInactivityMinutes is well above the few minutes within which use becomes known.
	MinInactivityMinutes = 15
	MinSuspendAfter      = 10              // seconds
	MaxLifetime          = 366 * 24 * 3600 // seconds
	MaxGPUs              = 64              //
	MaxVolumes           = 16              // volumes
	MaxVolumeName        = 64              //
	maxDepth             = 32              // levels of nesting of the environment
	// The bounds of reservations and limits are far above any machine's.
	maxMilliCPUs = 1 << 20
	maxMemory    = 1 << 50
	// minLimitMemory is the least that Docker takes, in bytes.
	minLimitMemory = 6 << 20
)

// PullPolicy says when a start fetches the image.
type PullPolicy string

// The policies. The empty one, of containers that were made before there were policies, is PullMissing.
const (
	PullMissing PullPolicy = "missing" // unless the Docker host has it
	PullAlways  PullPolicy = "always"
	PullNever   PullPolicy = "never" // it is on the Docker host, or the start fails
)

// AllGPUs as Spec.GPUs asks for every GPU of the Docker host.
const AllGPUs = -1

// Spec is what people enter of an app: all that containers and templates have in common.
type Spec struct {
	Title       string
	Description string
	Repository  string // image name, with the registry where it isn't Docker Hub
	Tag         string // or a digest
	Port        int    // the web server's port in the container
	Path        string // added to the proxy's address when the app is opened
	// KeepPrefix leaves /containers/proxy/<ID> in front of the paths that the app is asked for.
	KeepPrefix bool
	// Protocol is what the app speaks at its port; empty for HTTP.
	Protocol Protocol `cbor:",omitempty"`
	// ForwardEmail and ShinyProxyHeaders have the app learn more of its visitors, or by other names, than all apps do.
	ForwardEmail      bool `cbor:",omitempty"`
	ShinyProxyHeaders bool `cbor:",omitempty"`
	// Bar has Kiosc's pages open the app below a bar.
	Bar bool `cbor:",omitempty"`
	// HeartbeatURL is asked to learn whether the app answers; empty for no such check.
	HeartbeatURL string
	Timeout      int // seconds, for each Docker call; of a pull, for the time in which nothing comes
	// Environment is a JSON object, nil for none. Values of SecretKeys read Masked in it.
	Environment    []byte
	SecretKeys     []string
	Command        string // split as a shell would; empty for the image's own
	MaxRetries     int
	InactivityDays int
	// InactivityMinutes is a threshold that is looked at all the time, where InactivityDays is once a day; 0 for none.
	InactivityMinutes int
	// Constraints are conditions on the node, all of which it must meet; see ParseConstraint.
	Constraints []string
	// What the node must have left for the container, and what Docker lets it use: thousandths of a CPU, and bytes;
	// 0 for nothing and for no limit.
	ReservedMilliCPUs, LimitMilliCPUs int64
	ReservedMemory, LimitMemory       int64
	PullPolicy                        PullPolicy
	SharedMemory                      int64         // bytes of /dev/shm; 0 for Docker's default
	GPUs                              int           // how many the app needs, or AllGPUs
	Volumes                           []VolumeMount // by name
	// DataMounts are those that the app has, by name.
	DataMounts []MountedData `cbor:",omitempty"`
	// Lifetime is how long the app may run after a start, in seconds; 0 for no limit.
	Lifetime int
	// ReadOnlyRoot forbids the app to write anywhere but to /tmp and its volumes.
	ReadOnlyRoot bool
	// Labels are people's own, by which they find containers. They have nothing to do with the labels of nodes.
	Labels map[string]string `cbor:",omitempty"`
	// Instances says whom the Docker containers are for; empty for Shared.
	Instances Mode `cbor:",omitempty"`
	// Replicas is how many instances there always are, for all visitors together; 0 for none beside the container itself.
	Replicas int `cbor:",omitempty"`
	// Seats is how many visitors have an instance together, where Instances is Seats.
	Seats int `cbor:",omitempty"`
	// MinInstances are ready before anybody comes, and MaxInstances is how many there can be for visitors who want an own
	// one or a seat; 0 for MaxInstances.
	MinInstances int `cbor:",omitempty"`
	MaxInstances int `cbor:",omitempty"`
	// Parameters are what visitors tell the app before an instance starts: by name, texts that parseParameter reads.
	Parameters map[string]string `cbor:",omitempty"`
	// EndAtLogout ends an own instance when its visitor has logged out everywhere.
	EndAtLogout bool `cbor:",omitempty"`
	// Entrypoint replaces the image's entrypoint and is split like Command; empty for the image's own.
	Entrypoint string `cbor:",omitempty"`
	// Init runs Docker's init as process 1.
	Init bool `cbor:",omitempty"`
	// AutoRestore restores the volumes from their recovery points on another Docker host if theirs is down.
	AutoRestore bool `cbor:",omitempty"`
	// SnapshotPause pauses the app while a snapshot of one of its volumes is taken.
	SnapshotPause bool `cbor:",omitempty"`
	// IgnoreSnapshotDefaults makes false binding for AutoRestore and SnapshotPause, which otherwise follow the site.
	IgnoreSnapshotDefaults bool `cbor:",omitempty"`
	// VolumeLimit applies to each volume, and LayerLimit to the writable layer, in bytes; 0 for the site's default.
	VolumeLimit, LayerLimit int64 `cbor:",omitempty"`
	// RegistryUser pulls the image instead of the project's registry login; empty for none.
	RegistryUser string `cbor:",omitempty"`
	// RegistryPassword is Masked or empty in the state. See TakeRegistryPassword and RegistrySecret.
	RegistryPassword string `cbor:",omitempty"`
	// Bundle is the ID of the project's uploaded code, which each Docker container receives at BundlePath.
	Bundle, BundlePath string `cbor:",omitempty"`
	// MainFile and LockFile are paths in the bundle. InstallCommand runs only if the lock file exists.
	MainFile, LockFile, InstallCommand string `cbor:",omitempty"`
	// PackagesUpdated is when an upgrade of the packages was last requested. Only its changes have a meaning.
	PackagesUpdated string `cbor:",omitempty"`
	// Detect is the rule by which a deployment selects a template as its runtime.
	Detect string `cbor:",omitempty"`
	// SuspendAfter is the idle time after which the app is paused until its next connection, in seconds; 0 for never.
	SuspendAfter int `cbor:",omitempty"`
}

// Protocol is how an app is asked.
type Protocol string

// The protocols.
const (
	HTTP  Protocol = "http"
	HTTPS Protocol = "https"
	H2C   Protocol = "h2c" // HTTP/2 without TLS, and nothing else; from feature level 4 on
)

// Arguments are those of the command, split as a shell would. Placeholders stand in them as they were entered.
func (s *Spec) Arguments() ([]string, error) { return shellquote.Split(s.Command) }

// EntrypointArguments is Arguments for the entrypoint.
func (s *Spec) EntrypointArguments() ([]string, error) { return shellquote.Split(s.Entrypoint) }

// Image is the full image reference; empty where a template leaves the repository open.
func (s *Spec) Image() string { return ImageName(s.Repository, s.Tag) }

// Validate checks the rules that hold for every container.
func (s *Spec) Validate(level validate.FeatureLevel) error {
	f := validate.New(level)
	if strings.TrimSpace(s.Repository) == "" {
		f.Add("repository", "This field may not be blank.")
	}
	s.validate(f)
	return f.Err()
}

// ValidateTemplate checks the rules that hold for every template: the image may be left open.
func (s *Spec) ValidateTemplate(level validate.FeatureLevel) error {
	f := validate.New(level)
	if s.Bundle != "" {
		f.Add(FieldBundle, "A template cannot hold code. Omit the field \"bundle\", and deploy a folder with the "+
			"template.")
	}
	if s.PackagesUpdated != "" {
		f.Add(FieldPackagesUpdated, "A template has no installed packages. Omit this field.")
	}
	s.validate(f)
	return f.Err()
}

func (s *Spec) validate(f validate.Result) {
	for _, field := range Fields {
		if field.Value.check != nil {
			field.Value.check(f, field.Name, s)
		}
	}
	if strings.TrimSpace(s.Title) == "" {
		f.Add("title", "This field may not be blank.")
	}
	if len(f.Fields["repository"])+len(f.Fields["tag"]) == 0 {
		checkImageName(f, s)
	}
	if s.Protocol == H2C && s.HeartbeatURL != "" {
		f.Add("heartbeat_url", "Health checks are not supported for apps that use only HTTP/2. Clear this field, or "+
			"change the protocol.")
	}
	// The allowlist does not apply to this image, and another entrypoint could run an uploaded binary.
	if s.Image() == StaticImage && s.Entrypoint != "" {
		f.Add("entrypoint", "The image for static sites runs only Kiosc's file server. Clear the entrypoint, or "+
			"choose another image.")
	}
	s.validateInstances(f)
	if s.LimitMilliCPUs > 0 && s.ReservedMilliCPUs > s.LimitMilliCPUs {
		f.Add("cpu_reservation", "The reservation cannot exceed the limit.")
	}
	if s.LimitMemory > 0 && s.ReservedMemory > s.LimitMemory {
		f.Add("memory_reservation", "The reservation cannot exceed the limit.")
	}
}

// Tidy brings what people have entered into the form in which it is kept.
func (s *Spec) Tidy() {
	for _, field := range Fields {
		if field.Value.tidy != nil {
			field.Value.tidy(s)
		}
	}
}

// Level is the feature level of the newest field that has a value.
func (s *Spec) Level() (level validate.FeatureLevel) {
	if s.Protocol == H2C {
		level = 4
	}
	if s.hasQuotedChoices() {
		level = validate.ReleaseA3110a68
	}
	if s.InactivityDays > MaxInactivity {
		level = max(level, validate.ReleaseA3110a68)
	}
	for _, field := range Fields {
		if field.Since > level && field.Value.Text(s) != field.Value.Text(new(Spec)) {
			level = field.Since
		}
	}
	return level
}

// Changed are the fields in which a definition differs from the one before.
func (s *Spec) Changed(before *Spec) (fields []Field) {
	for _, f := range Fields {
		if f.Value.Text(s) != f.Value.Text(before) {
			fields = append(fields, f)
		}
	}
	return fields
}
