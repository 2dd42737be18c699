package client

import (
	"bytes"
	"encoding/json"
)

// Spec holds the settings of a container or template. Its fields match the table in cluster/spec, in the same order.
type Spec struct {
	Title             string            `json:"title"`
	Description       *string           `json:"description"`
	Repository        string            `json:"repository"`
	Tag               string            `json:"tag"`
	Port              int               `json:"container_port"`
	Path              string            `json:"container_path"`
	HeartbeatURL      *string           `json:"heartbeat_url"`
	Timeout           int               `json:"timeout"` // seconds
	Environment       Environment       `json:"environment"`
	SecretKeys        *string           `json:"environment_secret_keys"` // comma-separated
	Command           *string           `json:"command"`
	MaxRetries        int               `json:"max_retries"`
	InactivityDays    int               `json:"inactivity_threshold"`
	InactivityMinutes int               `json:"inactivity_minutes"`
	KeepPrefix        bool              `json:"keep_prefix"`
	Constraints       []string          `json:"constraints"`
	CPUReservation    float64           `json:"cpu_reservation"`
	CPULimit          float64           `json:"cpu_limit"`
	MemoryReservation int64             `json:"memory_reservation"` // bytes
	MemoryLimit       int64             `json:"memory_limit"`       // bytes
	PullPolicy        string            `json:"pull_policy"`
	SharedMemory      int64             `json:"shared_memory"` // bytes
	GPUs              GPUs              `json:"gpus"`
	Volumes           map[string]string `json:"volumes"`       // paths by name
	DataMounts        map[string]string `json:"data_mounts"`   // paths by name
	MaxLifetime       int               `json:"max_lifetime"`  // seconds
	SuspendAfter      int               `json:"suspend_after"` // seconds
	ReadOnlyRoot      bool              `json:"read_only_root"`
	Labels            map[string]string `json:"labels"`
	Protocol          string            `json:"protocol"`
	ForwardEmail      bool              `json:"forward_email"`
	ShinyProxyHeaders bool              `json:"shinyproxy_headers"`
	Bar               bool              `json:"bar"`
	Entrypoint        *string           `json:"entrypoint"`
	Init              bool              `json:"init"`
	AutoRestore       bool              `json:"auto_restore"`
	SnapshotPause     bool              `json:"snapshot_pause"`
	IgnoreDefaults    bool              `json:"ignore_snapshot_defaults"`
	VolumeLimit       int64             `json:"volume_limit"` // bytes
	LayerLimit        int64             `json:"layer_limit"`  // bytes
	RegistryUser      *string           `json:"registry_user"`
	RegistryPassword  *string           `json:"registry_password"` // "<masked>" if there is one
	Instances         string            `json:"instances"`
	Replicas          int               `json:"replicas"`
	Seats             int               `json:"seats"`
	MinInstances      int               `json:"min_instances"`
	MaxInstances      int               `json:"max_instances"`
	Parameters        map[string]string `json:"parameters"`
	EndAtLogout       bool              `json:"end_at_logout"`
	Bundle            *string           `json:"bundle"`
	BundlePath        *string           `json:"bundle_path"`
	MainFile          *string           `json:"main_file"`
	LockFile          *string           `json:"lock_file"`
	InstallCommand    *string           `json:"install_command"`
	PackagesUpdated   *string           `json:"packages_updated"`
	Detect            *string           `json:"detect"`
}

// SpecInput sets some of the fields of a Spec. To clear a list or map, set an empty one, not nil.
type SpecInput struct {
	Title             Optional[string]            `json:"title,omitzero"`
	Description       Optional[string]            `json:"description,omitzero"`
	Repository        Optional[string]            `json:"repository,omitzero"`
	Tag               Optional[string]            `json:"tag,omitzero"`
	Port              Optional[int]               `json:"container_port,omitzero"`
	Path              Optional[string]            `json:"container_path,omitzero"`
	HeartbeatURL      Optional[string]            `json:"heartbeat_url,omitzero"`
	Timeout           Optional[int]               `json:"timeout,omitzero"`
	Environment       Optional[json.RawMessage]   `json:"environment,omitzero"` // an object, stored as written
	SecretKeys        Optional[string]            `json:"environment_secret_keys,omitzero"`
	Command           Optional[string]            `json:"command,omitzero"`
	MaxRetries        Optional[int]               `json:"max_retries,omitzero"`
	InactivityDays    Optional[int]               `json:"inactivity_threshold,omitzero"`
	InactivityMinutes Optional[int]               `json:"inactivity_minutes,omitzero"`
	KeepPrefix        Optional[bool]              `json:"keep_prefix,omitzero"`
	Constraints       Optional[[]string]          `json:"constraints,omitzero"`
	CPUReservation    Optional[float64]           `json:"cpu_reservation,omitzero"`
	CPULimit          Optional[float64]           `json:"cpu_limit,omitzero"`
	MemoryReservation Optional[int64]             `json:"memory_reservation,omitzero"`
	MemoryLimit       Optional[int64]             `json:"memory_limit,omitzero"`
	PullPolicy        Optional[string]            `json:"pull_policy,omitzero"`
	SharedMemory      Optional[int64]             `json:"shared_memory,omitzero"`
	GPUs              Optional[GPUs]              `json:"gpus,omitzero"`
	Volumes           Optional[map[string]string] `json:"volumes,omitzero"`
	DataMounts        Optional[map[string]string] `json:"data_mounts,omitzero"`
	MaxLifetime       Optional[int]               `json:"max_lifetime,omitzero"`
	SuspendAfter      Optional[int]               `json:"suspend_after,omitzero"`
	ReadOnlyRoot      Optional[bool]              `json:"read_only_root,omitzero"`
	Labels            Optional[map[string]string] `json:"labels,omitzero"`
	Protocol          Optional[string]            `json:"protocol,omitzero"`
	ForwardEmail      Optional[bool]              `json:"forward_email,omitzero"`
	ShinyProxyHeaders Optional[bool]              `json:"shinyproxy_headers,omitzero"`
	Bar               Optional[bool]              `json:"bar,omitzero"`
	Entrypoint        Optional[string]            `json:"entrypoint,omitzero"`
	Init              Optional[bool]              `json:"init,omitzero"`
	AutoRestore       Optional[bool]              `json:"auto_restore,omitzero"`
	SnapshotPause     Optional[bool]              `json:"snapshot_pause,omitzero"`
	IgnoreDefaults    Optional[bool]              `json:"ignore_snapshot_defaults,omitzero"`
	VolumeLimit       Optional[int64]             `json:"volume_limit,omitzero"`
	LayerLimit        Optional[int64]             `json:"layer_limit,omitzero"`
	RegistryUser      Optional[string]            `json:"registry_user,omitzero"`
	RegistryPassword  Optional[string]            `json:"registry_password,omitzero"`
	Instances         Optional[string]            `json:"instances,omitzero"`
	Replicas          Optional[int]               `json:"replicas,omitzero"`
	Seats             Optional[int]               `json:"seats,omitzero"`
	MinInstances      Optional[int]               `json:"min_instances,omitzero"`
	MaxInstances      Optional[int]               `json:"max_instances,omitzero"`
	Parameters        Optional[map[string]string] `json:"parameters,omitzero"`
	EndAtLogout       Optional[bool]              `json:"end_at_logout,omitzero"`
	Bundle            Optional[string]            `json:"bundle,omitzero"`
	BundlePath        Optional[string]            `json:"bundle_path,omitzero"`
	MainFile          Optional[string]            `json:"main_file,omitzero"`
	LockFile          Optional[string]            `json:"lock_file,omitzero"`
	InstallCommand    Optional[string]            `json:"install_command,omitzero"`
	PackagesUpdated   Optional[string]            `json:"packages_updated,omitzero"`
	Detect            Optional[string]            `json:"detect,omitzero"`
}

// SpecUpdate changes the settings of a container or template.
type SpecUpdate struct {
	SpecInput
	// DateModified is optional. If it differs from the object's, the update is rejected as a conflict.
	DateModified Time `json:"date_modified,omitzero"`
}

// Environment holds environment variables as JSON values. Numbers are json.Number, and secrets are "<masked>".
type Environment map[string]any

// UnmarshalJSON preserves the notation of numbers.
func (e *Environment) UnmarshalJSON(data []byte) error {
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	return decoder.Decode((*map[string]any)(e))
}

// GPUs is a number of GPUs, or AllGPUs.
type GPUs int

// AllGPUs requests all GPUs of the Docker host.
const AllGPUs GPUs = -1

// MarshalJSON implements json.Marshaler.
func (g GPUs) MarshalJSON() ([]byte, error) {
	if g == AllGPUs {
		return []byte(`"all"`), nil
	}
	return json.Marshal(int(g))
}

// UnmarshalJSON implements json.Unmarshaler.
func (g *GPUs) UnmarshalJSON(data []byte) error {
	if string(data) == `"all"` {
		*g = AllGPUs
		return nil
	}
	return json.Unmarshal(data, (*int)(g))
}
