package spec

import (
	"encoding/json"
	"math"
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
		About:    "Unique in the project.",
		Value:    textField(MaxTitle, func(s *Spec) *string { return &s.Title }),
	},
	{
		Name:    "description",
		Label:   "Description",
		Section: SectionApp,
		Live:    true,
		Heading: true,
		About:   "For the people who open the app.",
		Value:   longTextField(MaxDescription, func(s *Spec) *string { return &s.Description }).asEntered(),
	},
	{
		Name:           "repository",
		Label:          "Repository",
		Section:        SectionApp,
		Heading:        true,
		Required:       true,
		OpenInTemplate: true,
		Help: "Name of the Docker image, with its registry where that isn't Docker Hub, such as " +
			"`registry.example.org/group/app`.",
		Value: textField(MaxRepository, func(s *Spec) *string { return &s.Repository }).normalized(normalizeImage),
	},
	{
		Name:           "tag",
		Label:          "Tag",
		Section:        SectionApp,
		Heading:        true,
		Required:       true,
		OpenInTemplate: true,
		Help:           "Version of the image, such as `latest` or `1.4`, or a digest, `sha256:…`.",
		Value:          textField(MaxTag, func(s *Spec) *string { return &s.Tag }).then(tidyTag).cleaned(notation.Clean),
	},
	{
		Name:     "container_port",
		Label:    "Container port",
		Section:  SectionApp,
		Required: true,
		Help:     "Where the web server in the image listens.",
		Value:    intField(1, 65535, func(s *Spec) *int { return &s.Port }),
	},
	{
		Name:    "container_path",
		Label:   "Container path",
		Section: SectionAddress,
		Help:    "Added to the app's address when it is opened. May be empty.",
		Value: textField(MaxPath, func(s *Spec) *string { return &s.Path }).then(func(s *Spec) {
			s.Path = strings.TrimPrefix(s.Path, "/")
		}).also(func(f validate.Result, name string, s *Spec) {
			if strings.ContainsAny(s.Path, "?#\r\n") {
				f.Add(name, "A path can't contain ? or # or line ends.")
			}
		}).cleaned(notation.Trim),
	},
	{
		Name:    "heartbeat_url",
		Label:   "Heartbeat URL",
		Section: SectionAddress,
		Help:    "A path of the app, such as `health`, that answers once the app can be used. May be empty.",
		About:   "It is asked all the time. Addresses elsewhere are refused.",
		Value:   nullTextField(MaxPath, func(s *Spec) *string { return &s.HeartbeatURL }).cleaned(notation.URL),
	},
	{
		Name:     "timeout",
		Label:    "Timeout [seconds]",
		Section:  SectionLife,
		Live:     true,
		Required: true,
		Help:     "How long Docker may take for an action.",
		About: "That is for each step, such as making, starting or removing the Docker container; a stop has ten " +
			"more. A pull may take as long as it likes, but ends when nothing has come for so long. Then the action " +
			"has failed and the log says `not done by Docker in time`; what was half made is removed. While Docker " +
			"doesn't answer at all, actions wait for it.",
		Value: intField(1, MaxTimeout, func(s *Spec) *int { return &s.Timeout }).in(time.Second),
	},
	{
		Name:    "environment",
		Label:   "Environment",
		Section: SectionProgram,
		Help: "Variables for the app, as `NAME=value` lines or a JSON object. `__KIOSC_BASE_URL__` in a " +
			"value becomes the path at which visitors reach the app.",
		About: "There are [more such placeholders](cookbook.md#base-urls). They are replaced in texts only. Lists " +
			"and objects reach the app in Python's notation. `TITLE`, `DESCRIPTION` and `CONTAINER_PORT` are added.",
		Value: environmentField().area(6),
	},
	{
		Name:    "environment_secret_keys",
		Label:   "Environment secret keys",
		Section: SectionProgram,
		Help: "Names of the variables whose values are kept secret, separated by commas. A value that reads " +
			"`<masked>` stays as it is.",
		HelpInTemplate: "Names of the variables that are secret, separated by commas. A template keeps no values of " +
			"them: who makes a container of it enters them.",
		About: "Such values are stored encrypted. A key can be taken out of the list only together with a new value.",
		Value: secretKeysField(),
	},
	{
		Name:    "command",
		Label:   "Command",
		Section: SectionProgram,
		Help:    "Instead of the image's own command, with the same placeholders as the environment. May be empty.",
		About:   "It has the arguments for the image's entrypoint and is split as a shell would; no shell runs.",
		Value: longTextField(MaxCommand, func(s *Spec) *string {
			return &s.Command
		}).area(2).command().also(func(f validate.Result, name string, s *Spec) {
			if _, err := s.Arguments(); err != nil {
				f.Add(name, "A quote in the command isn't closed.")
			}
		}),
	},
	{
		Name:     "max_retries",
		Label:    "Max retries",
		Section:  SectionLife,
		Live:     true,
		Required: true,
		Help:     "How often the app is started again after it has failed.",
		Value:    intField(0, MaxRetries, func(s *Spec) *int { return &s.MaxRetries }),
	},
	{
		Name:     "inactivity_threshold",
		Label:    "Inactivity threshold [days]",
		Section:  SectionLife,
		Live:     true,
		Required: true,
		Help:     "The app is stopped when nobody has used it for so long.",
		About:    "If the value exceeds the site's maximum, that maximum applies.",
		Value:    inactivityField(),
	},

	// The original doesn't have what follows.
	{
		Name:    "inactivity_minutes",
		Label:   "Inactivity threshold [minutes]",
		Section: SectionLife,
		Live:    true,
		Help: "The app is stopped within a few minutes when nobody has used it for so long and it isn't busy; at " +
			"least 15. Empty for days only.",
		Value: optionalIntField(MinInactivityMinutes, MaxInactivity*24*60, func(s *Spec) *int {
			return &s.InactivityMinutes
		}).in(time.Minute),
	},
	{
		Name:    "keep_prefix",
		Label:   "Keep the path prefix",
		Section: SectionAddress,
		Help: "The app is asked for the path that visitors see, with `/containers/proxy/…` in front. For apps such " +
			"as Jupyter that are told their base URL by `__KIOSC_BASE_URL__`.",
		Value: boolField(func(s *Spec) *bool { return &s.KeepPrefix }),
	},
	{
		Name:    "constraints",
		Label:   "Docker host conditions",
		Section: SectionHost,
		Help:    "Conditions on the Docker host, one a line, such as `node.labels.gpu == true`. May be empty.",
		Value: listField("\n", func(s *Spec) *[]string {
			return &s.Constraints
		}).area(2).normalized(normalizeConstraints).also(func(f validate.Result, name string, s *Spec) {
			if len(s.Constraints) > MaxConstraints {
				f.Add(name, msg.New("A container can have %d constraints at most.", MaxConstraints))
			}
			for _, text := range s.Constraints {
				if _, err := ParseConstraint(text); err != nil {
					f.Add(name, msg.New(`"%s" can't be used: %s.`, text, err))
				}
			}
		}),
	},
	{
		Name:    "cpu_reservation",
		Label:   "Reserved CPUs",
		Section: SectionResources,
		Help:    "Kept free for the app on its Docker host, such as 0.5. May be empty.",
		Value:   cpuField(func(s *Spec) *int64 { return &s.ReservedMilliCPUs }),
	},
	{
		Name:    "cpu_limit",
		Label:   "CPU limit",
		Section: SectionResources,
		Help:    "The most that the app can use, such as 2. Empty for no limit.",
		Value:   cpuField(func(s *Spec) *int64 { return &s.LimitMilliCPUs }).normalized(usableCPULimit),
	},
	{
		Name:    "memory_reservation",
		Label:   "Reserved memory",
		Section: SectionResources,
		Help:    "Kept free for the app on its Docker host, such as 512 MiB. May be empty.",
		Value:   sizeField(func(s *Spec) *int64 { return &s.ReservedMemory }).normalized(usableReservation),
	},
	{
		Name:    "memory_limit",
		Label:   "Memory limit",
		Section: SectionResources,
		Help:    "The most that the app can use, such as 2 GiB; beyond it Docker ends the app. Empty for no limit.",
		Value: sizeField(func(s *Spec) *int64 { return &s.LimitMemory }).also(func(f validate.Result, name string, s *Spec) {
			if s.LimitMemory > 0 && s.LimitMemory < minLimitMemory {
				f.Add(name, "Docker needs a limit of at least 6 MiB.")
			}
		}),
	},
	{
		Name:    "pull_policy",
		Label:   "Pull the image",
		Section: SectionHost,
		Help:    "At each start, for a tag such as `latest` that moves.",
		About: "That is each start that a person asks for. What Kiosc starts by itself, again or on another Docker " +
			"host, has the very image of the last start. *Update image* takes a new one at any time.",
		Value: choiceField("A pull policy is missing, always or never.", []Option{
			{string(PullMissing), "if the Docker host doesn't have it"},
			{string(PullAlways), "at each start"},
			{string(PullNever), "never"},
		}, func(s *Spec) *PullPolicy { return &s.PullPolicy }),
	},
	{
		Name:    "shared_memory",
		Label:   "Shared memory",
		Section: SectionResources,
		Help:    "Size of `/dev/shm`, such as 1 GiB. Empty for Docker's 64 MiB.",
		Value:   sizeField(func(s *Spec) *int64 { return &s.SharedMemory }).normalized(usableSharedMemory),
	},
	{
		Name:    "gpus",
		Label:   "GPUs",
		Section: SectionResources,
		Help: "How many GPUs the app needs, or `all`. A condition such as `node.labels.gpu == true` finds a Docker " +
			"host that has them. May be empty.",
		Value: gpuField(),
	},
	{
		Name:    "volumes",
		Label:   "Volumes",
		Section: SectionHost,
		Help: "Data of the project that outlives restarts and updates, as name:path, one a line, such as " +
			"`notebooks:/home/jovyan/work`. Containers that name the same volume share it. It is on one Docker " +
			"host at a time, and they run there. It is deleted with the last container that names it.",
		Value: volumesField().area(2),
	},
	{
		Name:    FieldDataMounts,
		Label:   "Data mounts",
		Section: SectionHost,
		Since:   4,
		Help: "Data of the institute, as name:path, one a line, such as `genomes:/data`, or `genomes/hg38:/data` for " +
			"one folder of it. May be empty.",
		About: "See [access.md](access.md#data-of-the-institute).",
		Value: dataMountsField().area(2),
	},
	{
		Name:    "max_lifetime",
		Label:   "Maximum lifetime",
		Section: SectionLife,
		Live:    true,
		Help: "The app is stopped when it has run for so long since its start, such as 8h or 90m. Empty for no " +
			"limit.",
		Value: durationField(MaxLifetime, func(s *Spec) *int { return &s.Lifetime }),
	},
	{
		Name:    "read_only_root",
		Label:   "Read-only file system",
		Section: SectionHost,
		Help:    "The app can write to `/tmp` and its volumes only.",
		About:   "`/tmp` is then in memory, and has 1 GiB at most.",
		Value:   boolField(func(s *Spec) *bool { return &s.ReadOnlyRoot }),
	},
	{
		Name:    "labels",
		Label:   "Labels",
		Section: SectionApp,
		Live:    true,
		Since:   2,
		Help:    "To find containers by, as name=value, one a line, such as `team=genomics`. May be empty.",
		About: "The Docker container has them as `kiosc.label.team` and so on, from its next start on. Conditions on " +
			"the Docker host go by the labels of nodes and not by these.",
		Value: labelsField().area(2),
	},
	{
		Name:    "protocol",
		Label:   "Protocol",
		Section: SectionAddress,
		Since:   3,
		Help:    "What the web server in the image speaks at the container port.",
		About: "With `https` any certificate is accepted, also one that the app has signed itself: the connection " +
			"doesn't leave the Docker host. Visitors see Kiosc's certificate in either case. `h2c` is for servers " +
			"that speak HTTP/2 without TLS and nothing else, such as those of gRPC; WebSockets don't reach them.",
		Value: choiceField("A protocol is http, https or h2c.", []Option{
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
		Label:   "Tell the app its visitors' mail addresses",
		Section: SectionAddress,
		Since:   3,
		Live:    true,
		Help:    "In the header `X-Forwarded-Email` of each request.",
		About:   "Names and roles are always told; see [visitors.md](visitors.md).",
		Value:   boolField(func(s *Spec) *bool { return &s.ForwardEmail }),
	},
	{
		Name:    "shinyproxy_headers",
		Label:   "Headers of ShinyProxy",
		Section: SectionAddress,
		Since:   3,
		Live:    true,
		Help: "For apps that were made for ShinyProxy: `X-SP-UserId` has the visitor's name, `X-SP-UserGroups` " +
			"the role in the project.",
		Value: boolField(func(s *Spec) *bool { return &s.ShinyProxyHeaders }),
	},
	{
		Name:    "bar",
		Label:   "Bar above the app",
		Section: SectionAddress,
		Since:   5, // release 71249c1 writes it at level 4, but a snapshot by 0.9.0 would drop it
		Live:    true,
		Help:    "A thin bar with the app's title, the way back, a restart for those who may, and help.",
		About:   "See [visitors.md](visitors.md#a-bar-above-the-app).",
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
				f.Add(name, "A quote in the command isn't closed.")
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
		Section: SectionHost,
		Since:   6,
		Live:    true,
		Help:    "If a volume's Docker host is down, the app starts on another host with the latest snapshot.",
		About:   "Changes since that snapshot stay on the old host. See [snapshots.md](snapshots.md#failover-with-data).",
		Value:   boolField(func(s *Spec) *bool { return &s.AutoRestore }),
	},
	{
		Name:    "snapshot_pause",
		Label:   "Pause during snapshots",
		Section: SectionHost,
		Since:   6,
		Live:    true,
		Help:    "Pauses the app while a snapshot of its volumes is taken, so that databases are consistent.",
		About:   "See [snapshots.md](snapshots.md#consistency).",
		Value:   boolField(func(s *Spec) *bool { return &s.SnapshotPause }),
	},
	{
		Name:    "volume_limit",
		Label:   "Volume size limit",
		Section: SectionResources,
		Since:   6,
		Live:    true,
		Help:    "Optional limit for each volume, such as 10 GiB, up to the maximum that administrators have set.",
		About:   "See [disk-limits.md](disk-limits.md).",
		Value:   diskLimitField(func(s *Spec) *int64 { return &s.VolumeLimit }),
	},
	{
		Name:    "layer_limit",
		Label:   "Writable layer size limit",
		Section: SectionResources,
		Since:   6,
		Live:    true,
		Help: "Optional limit for files outside volumes, such as 2 GiB, up to the maximum that administrators " +
			"have set.",
		About: "See [disk-limits.md](disk-limits.md).",
		Value: diskLimitField(func(s *Spec) *int64 { return &s.LayerLimit }),
	},
	{
		Name:    FieldRegistryUser,
		Label:   "Registry user",
		Section: SectionHost,
		Since:   RegistryLogins,
		Live:    true,
		Help:    "Optional user name for pulling the image, instead of the project's registry login.",
		About:   "See [registries.md](registries.md).",
		Value:   registryUserField(),
	},
	{
		Name:           FieldRegistryPassword,
		Label:          "Registry password",
		Section:        SectionHost,
		Since:          RegistryLogins,
		Live:           true,
		Help:           "Password or access token of the registry user; leave it empty to keep the stored one.",
		HelpInTemplate: "A template does not store the password, so enter it in each container.",
		About:          "It is stored encrypted and shown as `<masked>`.",
		Value:          registryPasswordField(),
	},
}, instanceFields...)

// MinDiskLimit is the smallest size limit of a volume or a writable layer.
const MinDiskLimit = 1 << 20

func diskLimitField(at func(*Spec) *int64) Value {
	return sizeField(at).also(func(f validate.Result, name string, s *Spec) {
		if *at(s) > 0 && *at(s) < MinDiskLimit {
			f.Add(name, "A size limit must be at least 1 MiB.")
		}
	})
}

// anyInactivity is the feature level from which a threshold can exceed MaxInactivity.
const anyInactivity validate.FeatureLevel = 6

// InactivityLimit returns the highest threshold that can be stored, in days. Like the original Kiosc, it allows values
// such as 9999, which stand for "as long as possible".
func InactivityLimit(level validate.FeatureLevel) int {
	if level < anyInactivity {
		return MaxInactivity
	}
	return math.MaxInt32
}

func inactivityField() Value {
	v := intField(1, math.MaxInt32, func(s *Spec) *int { return &s.InactivityDays }).in(notation.Day)
	v.Limits = "1 or more"
	v.check = func(f validate.Result, name string, s *Spec) {
		checkNumber(f, name, s.InactivityDays, 1, InactivityLimit(f.Level))
	}
	return v
}

// durationField is a number of seconds up to limit. Forms show it without units that are zero: 8h and not 8h0m0s.
func durationField(limit int, at func(*Spec) *int) Value {
	v := orEmpty(plain(notInteger, at), at, func(s *Spec) string {
		text := (time.Duration(*at(s)) * time.Second).String()
		if strings.HasSuffix(text, "m0s") {
			text = strings.TrimSuffix(text, "0s")
		}
		if strings.HasSuffix(text, "h0m") {
			text = strings.TrimSuffix(text, "0m")
		}
		return text
	}, func(text string) (int, error) {
		d, err := notation.Duration(text, 0)
		if err == nil && d != 0 && (d < time.Second || d.Seconds() > float64(limit)) {
			err = notation.ErrSyntax
		}
		return int(d.Seconds()), err
	}, "Enter a time such as 8h, 90m or 1h30m, of a year at most.")
	v.MaxText, v.Limits = 32, "seconds"
	v.check = func(f validate.Result, name string, s *Spec) { checkNumber(f, name, *at(s), 0, limit) }
	return v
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
			f.Add(name, "Give a number of GPUs, or all.")
		}
	}
	return v
}
