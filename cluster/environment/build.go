package environment

// The paths in the container of the builder. It writes the environment to spec.DependenciesPath.
const (
	// BuilderMode is the helper mode of the kiosc binary that builds an environment.
	BuilderMode = "environment"
	// BuildFile has the Build as JSON.
	BuildFile = "/kiosc-install/build.json"
	// FailureFile has a Failure as JSON if the builder has exited with an error that it can explain.
	FailureFile = "/kiosc-install/failure.json"
	// CacheDir is the project's package cache on the host. It can be empty, and earlier installations could write to it.
	CacheDir = "/kiosc-cache"
)

// The paths that the builder creates in spec.DependenciesPath.
const (
	// FrozenFile has the Frozen list as JSON.
	FrozenFile = "kiosc/packages.json"
	// RunFile is a shell script that activates the environment and executes its arguments.
	RunFile = "kiosc/run"
)

// The variables from which the builder reads the site's mirrors. An unset one stands for the public service. The proxy
// and the certificates are in the usual HTTPS_PROXY, HTTP_PROXY, NO_PROXY and SSL_CERT_FILE.
const (
	// CondaVariable is the URL below which each channel is a directory, such as conda-forge.
	CondaVariable        = "KIOSC_CONDA_URL"
	PythonIndexVariable  = "UV_DEFAULT_INDEX"
	CRANVariable         = "CRAN"
	BioconductorVariable = "KIOSC_BIOCONDUCTOR_URL"
)

// Build is the builder's input.
type Build struct {
	Plan Plan `json:"plan"`
	// Previous is the app's former environment, whose versions are kept unless the plan needs others.
	Previous *Frozen `json:"previous,omitempty"`
	// KeepAll means that only the code has changed, so a version of Previous that cannot be kept is a failure.
	KeepAll bool `json:"keep_all,omitempty"`
}

// Frozen is the exact content of an environment.
type Frozen struct {
	Language Ecosystem `json:"language"`
	// Version is that of the interpreter.
	Version string `json:"version"`
	// Architecture is as in GOARCH.
	Architecture string `json:"architecture"`
	// Packages are sorted by ecosystem and name.
	Packages []Package `json:"packages"`
	// Notes are the differences from the plan that the user must know.
	Notes []Note `json:"notes,omitempty"`
	// Inferred is Plan.Inferred. The manager sets it.
	Inferred []string `json:"inferred,omitempty"`
}

// Package is an installed package.
type Package struct {
	// Ecosystem is Conda for everything that micromamba has installed.
	Ecosystem Ecosystem `json:"ecosystem"`
	Name      string    `json:"name"`
	Version   string    `json:"version"`
	Build     string    `json:"build,omitempty"`
	// Source is a channel, a repository's name, or a URL without credentials.
	Source string `json:"source"`
	SHA256 string `json:"sha256,omitempty"`
}
