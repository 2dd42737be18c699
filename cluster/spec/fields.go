package spec

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/cluster/validate"
)

// Fields are the fields of a Spec in the order in which JSON has them.
var Fields = append([]Field{
	{
		Name:     "title",
		Label:    "Title",
		Section:  SectionApp,
		Live:     true,
		Heading:  true,
		Required: true,
		About:    "Must be unique in the project.",
		Value:    textField(MaxTitle, func(s *Spec) *string { return &s.Title }),
	},
	{
		Name:    "description",
		Label:   "Description",
		Section: SectionAbout,
		Live:    true,
		Heading: true,
		About:   "Shown to users of the app.",
		Value:   longTextField(MaxDescription, func(s *Spec) *string { return &s.Description }).asEntered(),
	},
	{
		Name:           "repository",
		Label:          "Image",
		Section:        SectionApp,
		Heading:        true,
		Required:       true,
		OpenInTemplate: true,
		Help:           "Docker image name, such as `rocker/shiny` or `registry.example.org/group/app`.",
		Value:          textField(MaxRepository, func(s *Spec) *string { return &s.Repository }).normalized(normalizeImage),
	},
	{
		Name:           "tag",
		Label:          "Tag",
		Section:        SectionApp,
		Heading:        true,
		Required:       true,
		OpenInTemplate: true,
		Help:           "Image version, such as `1.4`, or a digest.",
		Value:          textField(MaxTag, func(s *Spec) *string { return &s.Tag }).then(tidyTag).cleaned(notation.Clean),
	},
	{
		Name:     "container_port",
		Label:    "App port",
		Section:  SectionApp,
		Required: true,
		Help:     "Port on which the app listens inside its Docker container.",
		Value:    intField(1, 65535, func(s *Spec) *int { return &s.Port }),
	},
	{
		Name:    "container_path",
		Label:   "App path",
		Section: SectionAddress,
		Help:    "Optional path that is appended to the app's URL when a user opens it.",
		Value: textField(MaxPath, func(s *Spec) *string { return &s.Path }).then(func(s *Spec) {
			s.Path = strings.TrimPrefix(s.Path, "/")
		}).also(func(f validate.Result, name string, s *Spec) {
			if strings.ContainsAny(s.Path, "?#\r\n") {
				f.Add(name, "The path cannot contain ?, # or line breaks.")
			}
		}).cleaned(notation.Trim),
	},
	{
		Name:    "heartbeat_url",
		Label:   "Heartbeat URL",
		Section: SectionAddress,
		Help:    "Optional health check path, such as `health`, that responds when the app is ready.",
		About:   "Kiosc polls it while the app runs. URLs outside the app are rejected.",
		Value:   nullTextField(MaxPath, func(s *Spec) *string { return &s.HeartbeatURL }).cleaned(notation.URL),
	},
	{
		Name:     "timeout",
		Label:    "Docker timeout (seconds)",
		Section:  SectionLife,
		Live:     true,
		Required: true,
		Help:     "Time limit for each Docker operation.",
		About: "It applies separately to creating, starting and removing the Docker container; stopping gets 10 more " +
			"seconds. A pull times out only if it makes no progress for this long. After a timeout, the action fails " +
			"and Kiosc removes any partly created Docker container. If Docker does not respond at all, actions wait " +
			"for it.",
		Value: intField(1, MaxTimeout, func(s *Spec) *int { return &s.Timeout }).in(time.Second),
	},
	{
		Name:    "environment",
		Label:   "Environment variables",
		Section: SectionProgram,
		Help: "Enter `NAME=value` lines or a JSON object; `__KIOSC_BASE_URL__` in a value is replaced with the app's " +
			"URL path.",
		About: "[Placeholders](cookbook.md#base-urls) are replaced only in strings. Lists and objects are passed in " +
			"Python notation. Kiosc adds `TITLE`, `DESCRIPTION` and `CONTAINER_PORT`.",
		Value: environmentField().area(6),
	},
	{
		Name:    "environment_secret_keys",
		Label:   "Secret variables",
		Section: SectionProgram,
		Help: "Comma-separated names of the variables whose values are secret; leave a " +
			"value as `<masked>` to keep it.",
		HelpInTemplate: "Comma-separated names of secret variables, whose values are entered in each app and not " +
			"stored in the template.",
		About: "Secret values are stored encrypted. To remove a name from the list, also enter a new value for the " +
			"variable.",
		Value: secretKeysField(),
	},
	{
		Name:    "command",
		Label:   "Command",
		Section: SectionProgram,
		Help: "Optional replacement for the image's default command, with the same placeholders as environment " +
			"variables.",
		About: "It is split into arguments like a shell command line and passed to the image's entrypoint. No " +
			"shell runs it.",
		Value: longTextField(MaxCommand, func(s *Spec) *string {
			return &s.Command
		}).area(2).command().also(func(f validate.Result, name string, s *Spec) {
			if _, err := s.Arguments(); err != nil {
				f.Add(name, "The command has an unclosed quote.")
			}
		}),
	},
	{
		Name:     "max_retries",
		Label:    "Maximum retries",
		Section:  SectionLife,
		Live:     true,
		Required: true,
		Help:     "Number of automatic restarts after the app fails.",
		Value:    intField(0, MaxRetries, func(s *Spec) *int { return &s.MaxRetries }),
	},
	{
		Name:     "inactivity_threshold",
		Label:    "Idle timeout (days)",
		Section:  SectionLife,
		Live:     true,
		Required: true,
		Help:     "The app stops after this many days without use.",
		About:    "If the value exceeds the site's maximum, that maximum applies.",
		Value:    inactivityField(),
	},

	// The original doesn't have what follows.
	{
		Name:    "inactivity_minutes",
		Label:   "Idle timeout (minutes)",
		Section: SectionLife,
		Live:    true,
		Help:    "Optional shorter timeout, at least 15 minutes, that stops the app if it is neither used nor busy.",
		Value: optionalIntField(MinInactivityMinutes, MaxInactivity*24*60, func(s *Spec) *int {
			return &s.InactivityMinutes
		}).in(time.Minute),
	},
	{
		Name:    "keep_prefix",
		Label:   "Keep the path prefix",
		Section: SectionAddress,
		Help: "Forwards the full path, including `/containers/proxy/…`, for apps such as Jupyter that use " +
			"`__KIOSC_BASE_URL__` as their base URL.",
		Value: boolField(func(s *Spec) *bool { return &s.KeepPrefix }),
	},
	{
		Name:    "constraints",
		Label:   "Placement constraints",
		Section: SectionHost,
		Help:    "Optional requirements for the Docker host, one per line, such as `node.labels.gpu == true`.",
		Value: listField("\n", func(s *Spec) *[]string {
			return &s.Constraints
		}).area(2).normalized(normalizeConstraints).also(func(f validate.Result, name string, s *Spec) {
			if len(s.Constraints) > MaxConstraints {
				f.Add(name, msg.New("An app can have at most %d placement constraints.", MaxConstraints))
			}
			for _, text := range s.Constraints {
				if _, err := ParseConstraint(text); err != nil {
					f.Add(name, msg.New("\"%s\" is not a valid constraint: %s.", text, err))
				}
			}
		}),
	},
	{
		Name:    "cpu_reservation",
		Label:   "Reserved CPUs",
		Section: SectionResources,
		Help:    "Optional number of CPUs reserved on the Docker host, such as 0.5.",
		Value:   cpuField(func(s *Spec) *int64 { return &s.ReservedMilliCPUs }),
	},
	{
		Name:    "cpu_limit",
		Label:   "CPU limit",
		Section: SectionResources,
		Help:    "Optional maximum number of CPUs, such as 2.",
		Value:   cpuField(func(s *Spec) *int64 { return &s.LimitMilliCPUs }).normalized(usableCPULimit),
	},
	{
		Name:    "memory_reservation",
		Label:   "Reserved memory",
		Section: SectionResources,
		Help:    "Optional memory reserved on the Docker host, such as 512 MiB.",
		Value:   sizeField(func(s *Spec) *int64 { return &s.ReservedMemory }).normalized(usableReservation),
	},
	{
		Name:    "memory_limit",
		Label:   "Memory limit",
		Section: SectionResources,
		Help:    "Optional maximum, such as 2 GiB, above which Docker terminates the app.",
		Value: sizeField(func(s *Spec) *int64 { return &s.LimitMemory }).also(func(f validate.Result, name string, s *Spec) {
			if s.LimitMemory > 0 && s.LimitMemory < minLimitMemory {
				f.Add(name, "Docker needs a limit of at least 6 MiB.")
			}
		}),
	},
	{
		Name:    "pull_policy",
		Label:   "Pull policy",
		Section: SectionHost,
		Help:    "Determines when Kiosc pulls the image; tags such as `latest` can change between starts.",
		About: "`always` applies to starts that a user requests. Automatic restarts and moves to another Docker host " +
			"use the same image as the last start. *Update image* pulls the tag again at any time.",
		Value: choiceField("The pull policy must be missing, always or never.", []Option{
			{string(PullMissing), "If missing on the Docker host"},
			{string(PullAlways), "On every start"},
			{string(PullNever), "Never"},
		}, func(s *Spec) *PullPolicy { return &s.PullPolicy }),
	},
	{
		Name:    "shared_memory",
		Label:   "Shared memory",
		Section: SectionResources,
		Help:    "Size of `/dev/shm`, such as 1 GiB (default: 64 MiB).",
		Value:   sizeField(func(s *Spec) *int64 { return &s.SharedMemory }).normalized(usableSharedMemory),
	},
	{
		Name:    "gpus",
		Label:   "GPUs",
		Section: SectionResources,
		Help: "Optional number of GPUs, or `all`; add a placement constraint such as `node.labels.gpu == true` to " +
			"select a host that has them.",
		Value: gpuField(),
	},
	{
		Name:    "volumes",
		Label:   "Volumes",
		Section: SectionStorage,
		Help: "Persistent storage that survives stops and restarts, one name:path per line, such as " +
			"`notebooks:/home/jovyan/work`.",
		About: "Apps that use the same volume name share the volume and run on its Docker host. It is deleted with " +
			"the last app that uses it.",
		Value: volumesField().area(2),
	},
	{
		Name:    FieldDataMounts,
		Label:   "Data mounts",
		Section: SectionStorage,
		Since:   4,
		Help: "Optional shared directories, one name:path per line, such as `genomes:/data`, or `genomes/hg38:/data` " +
			"for a subfolder.",
		About: "See [Data mounts](site.md#data-mounts).",
		Value: dataMountsField().area(2),
	},
	{
		Name:    "max_lifetime",
		Label:   "Maximum lifetime",
		Section: SectionLife,
		Live:    true,
		Help:    "Optional running time after which the app stops, such as 8h or 90m.",
		Value:   durationField(MaxLifetime, func(s *Spec) *int { return &s.Lifetime }),
	},
	{
		Name:    "suspend_after",
		Label:   "Suspend after",
		Section: SectionLife,
		Since:   6,
		Live:    true,
		Help:    "Optional idle time, such as 5m, after which the app is suspended until its next request.",
		About:   "See [Suspension](apps.md#suspension).",
		Value:   suspendField(),
	},
	{
		Name:    "read_only_root",
		Label:   "Read-only file system",
		Section: SectionStorage,
		Help:    "The app can write only to `/tmp` and its volumes.",
		About:   "`/tmp` is then kept in memory and limited to 1 GiB.",
		Value:   boolField(func(s *Spec) *bool { return &s.ReadOnlyRoot }),
	},
	{
		Name:    "labels",
		Label:   "Labels",
		Section: SectionAbout,
		Live:    true,
		Since:   2,
		Help:    "Optional labels for searching and filtering, one name=value per line, such as `team=genomics`.",
		About: "From its next start, the Docker container has them as `kiosc.label.team` and so on. Placement " +
			"constraints use node labels, not these.",
		Value: labelsField().area(2),
	},
	{
		Name:    "protocol",
		Label:   "Protocol",
		Section: SectionAddress,
		Since:   3,
		Help:    "Protocol that the app uses on its port.",
		About: "With `https`, Kiosc accepts any certificate, including a self-signed one, because the connection " +
			"stays on the Docker host. Users always see Kiosc's certificate. `h2c` is for servers that support only " +
			"HTTP/2 without TLS, such as gRPC servers; it does not support WebSockets.",
		Value: choiceField("The protocol must be http, https or h2c.", []Option{
			{string(HTTP), "HTTP"},
			{string(HTTPS), "HTTPS"},
			{string(H2C), "HTTP/2 only, without TLS"},
		}, func(s *Spec) *Protocol { return &s.Protocol }).then(func(s *Spec) {
			if s.Protocol == HTTP {
				s.Protocol = "" // as in containers from before there was a choice
			}
		}),
	},
	{
		Name:    "forward_email",
		Label:   "Forward user email addresses",
		Section: SectionAddress,
		Since:   3,
		Live:    true,
		Help:    "Adds the `X-Forwarded-Email` header to each request.",
		About:   "User names and roles are always forwarded. See [User identity](instances.md#user-identity).",
		Value:   boolField(func(s *Spec) *bool { return &s.ForwardEmail }),
	},
	{
		Name:    "shinyproxy_headers",
		Label:   "ShinyProxy headers",
		Section: SectionAddress,
		Since:   3,
		Live:    true,
		Help: "Sends the user name in `X-SP-UserId` and the project role in `X-SP-UserGroups`, for apps written for " +
			"ShinyProxy.",
		Value: boolField(func(s *Spec) *bool { return &s.ShinyProxyHeaders }),
	},
	{
		Name:    "bar",
		Label:   "Toolbar above the app",
		Section: SectionAddress,
		Since:   5, // release 71249c1 writes it at level 4, but a snapshot by 0.9.0 would drop it
		Live:    true,
		Help:    "Shows the app's title, a link back to Kiosc, help and, for users with permission, a restart button.",
		About:   "See [Toolbar](apps.md#toolbar).",
		Value:   boolField(func(s *Spec) *bool { return &s.Bar }),
	},
	{
		Name:    "entrypoint",
		Label:   "Entrypoint",
		Section: SectionProgram,
		Since:   6,
		Help:    "Optional program that replaces the image's entrypoint and default command, such as `/bin/sh -c`.",
		About:   "It has the same syntax and placeholders as the command. Enter `\"\"` to run the command directly.",
		Value: longTextField(MaxCommand, func(s *Spec) *string {
			return &s.Entrypoint
		}).area(2).command().also(func(f validate.Result, name string, s *Spec) {
			if _, err := s.EntrypointArguments(); err != nil {
				f.Add(name, "The command has an unclosed quote.")
			}
		}),
	},
	{
		Name:    "init",
		Label:   "Init process",
		Section: SectionProgram,
		Since:   6,
		Help:    "Forwards signals and reaps zombie processes; leave it off if the image has its own init, such as s6.",
		About:   "It is the same as `docker run --init`.",
		Value:   boolField(func(s *Spec) *bool { return &s.Init }),
	},
	{
		Name:    "auto_restore",
		Label:   "Restore volumes automatically",
		Section: SectionStorage,
		Since:   6,
		Live:    true,
		Help:    "If a volume's Docker host is down, the app starts on another host with the recovery point.",
		About:   "Changes since that snapshot stay on the old host. See [Snapshots](volumes.md#if-a-host-is-down).",
		Value:   boolField(func(s *Spec) *bool { return &s.AutoRestore }),
	},
	{
		Name:    "snapshot_pause",
		Label:   "Pause during snapshots",
		Section: SectionStorage,
		Since:   6,
		Live:    true,
		Help:    "Pauses the app for every snapshot of its volumes, even if no file seems to have changed.",
		About:   "See [Snapshots](volumes.md#consistency).",
		Value:   boolField(func(s *Spec) *bool { return &s.SnapshotPause }),
	},
	{
		Name:    "ignore_snapshot_defaults",
		Label:   "Ignore the site's snapshot defaults",
		Section: SectionStorage,
		Since:   7,
		Live:    true,
		Help:    "Kiosc restores volumes automatically and pauses the app only if you select the options above.",
		About:   "See [Snapshots](volumes.md#consistency).",
		Value:   boolField(func(s *Spec) *bool { return &s.IgnoreSnapshotDefaults }),
	},
	{
		Name:    "volume_limit",
		Label:   "Volume size limit",
		Section: SectionStorage,
		Since:   6,
		Live:    true,
		Help:    "Optional limit for each volume, such as 10 GiB, up to the maximum that administrators have set.",
		About:   "See [Disk limits](site.md#disk-limits).",
		Value:   diskLimitField(func(s *Spec) *int64 { return &s.VolumeLimit }),
	},
	{
		Name:    "layer_limit",
		Label:   "Writable layer size limit",
		Section: SectionStorage,
		Since:   6,
		Live:    true,
		Help: "Optional limit for files outside volumes, such as 2 GiB, up to the maximum that administrators " +
			"have set.",
		About: "See [Disk limits](site.md#disk-limits).",
		Value: diskLimitField(func(s *Spec) *int64 { return &s.LayerLimit }),
	},
	{
		Name:    FieldRegistryUser,
		Label:   "Registry user",
		Section: SectionHost,
		Since:   validate.ReleaseA3110a68,
		Live:    true,
		Help:    "Optional user name for pulling the image, instead of the project's registry login.",
		About:   "See [Private registries](cookbook.md#private-registries).",
		Value:   registryUserField(),
	},
	{
		Name:           FieldRegistryPassword,
		Label:          "Registry password",
		Section:        SectionHost,
		Since:          validate.ReleaseA3110a68,
		Live:           true,
		Help:           "Password or access token of the registry user; leave it empty to keep the stored one.",
		HelpInTemplate: "A template does not store the password, so enter it in each app.",
		About:          "It is stored encrypted and shown as `<masked>`.",
		Value:          registryPasswordField(),
	},
}, slices.Concat(instanceFields, codeFields)...)

// MinDiskLimit is the smallest size limit of a volume or a writable layer.
const MinDiskLimit = 1 << 20

func diskLimitField(at func(*Spec) *int64) Value {
	return sizeField(at).also(func(f validate.Result, name string, s *Spec) {
		if *at(s) > 0 && *at(s) < MinDiskLimit {
			f.Add(name, "A size limit must be at least 1 MiB.")
		}
	})
}

// allGPUs is AllGPUs in JSON and in forms.
const allGPUs = "all"

// gpuCount reads a number or allGPUs.
type gpuCount int

func (n *gpuCount) UnmarshalJSON(text []byte) error {
	if string(text) == `"`+allGPUs+`"` {
		*n = AllGPUs
		return nil
	}
	return json.Unmarshal(text, (*int)(n))
}

func gpuField() Value {
	v := jsonValue(`A number of GPUs or "all" is required.`, func(s *Spec) any {
		if s.GPUs == AllGPUs {
			return allGPUs
		}
		return s.GPUs
	}, nil)
	v.SetJSON = func(s *Spec, decode func(any) bool) {
		var n gpuCount
		if decode(&n) {
			s.GPUs = int(n)
		}
	}
	v = orEmpty(v, func(s *Spec) *int { return &s.GPUs }, func(s *Spec) string {
		if s.GPUs == AllGPUs {
			return allGPUs
		}
		return strconv.Itoa(s.GPUs)
	}, func(text string) (int, error) {
		if strings.EqualFold(text, allGPUs) {
			return AllGPUs, nil
		}
		n, err := notation.Integer[int](text)
		if n < 0 {
			err = notation.ErrSyntax
		}
		return n, err
	}, "Enter a number of GPUs, or all.")
	v.MaxText, v.Limits = 16, "0 to "+strconv.Itoa(MaxGPUs)+", or `\"all\"`"
	v.check = func(f validate.Result, name string, s *Spec) {
		if s.GPUs < AllGPUs || s.GPUs > MaxGPUs {
			f.Add(name, "Enter a number of GPUs, or all.")
		}
	}
	return v
}
