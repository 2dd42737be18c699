package state

import (
	"regexp"
	"strings"

	"kiosc/cluster/msg"
)

// Diagnosis is a failure as cause and remedy. It is derived for display and never stored, so it also covers reasons
// that older nodes have reported.
type Diagnosis struct {
	// Cause is a short heading, or empty if the failure is of no known kind. Remedy is one or more sentences.
	Cause, Remedy msg.Text
	// Raw is the original error. It is empty if Remedy already is that text.
	Raw msg.Text
	// Field names the setting that probably needs a change. Login means that registry credentials may help.
	Field string
	Login bool
	// Ran means that the app's process has run, so its output may explain more.
	Ran bool
}

// Summarize replaces a raw Docker error with its cause and remedy, for places that show plain text. It returns other
// reasons unchanged.
func Summarize(reason msg.Text) msg.Text {
	d := Diagnose(reason, "")
	if d.Raw == "" {
		return reason
	}
	return msg.Join(". ", d.Cause, d.Remedy)
}

var (
	missingCommand = regexp.MustCompile(`exec: ("[^"]*"): (?:executable file not found|stat .*: no such file)`)
	deniedCommand  = regexp.MustCompile(`exec: ("[^"]*"): (?:permission denied|is a directory)`)
	exitCode       = regexp.MustCompile(`exit code (\d+)`)
	// userValues matches the image names, paths and URLs in an error, whose words say nothing about its cause.
	userValues = regexp.MustCompile(`\S{2,}/\S*|\S+:\S+`)
)

var wrongArchitecture = Diagnosis{
	Cause: "Wrong CPU architecture",
	Remedy: "The image was built for a different CPU architecture than the Docker host's. Choose another tag, or " +
		"rebuild the image with docker build --platform.",
	Field: "repository",
}

// diagnoses match the lower-case reason, because Docker has no error codes. The first match applies. An entry without
// a remedy is for a reason that already explains itself.
var diagnoses = []struct {
	pattern *regexp.Regexp
	Diagnosis
}{
	{regexp.MustCompile(`^the app .*probably .*out of memory`),
		Diagnosis{Cause: "Probably out of memory", Field: "memory_limit", Ran: true}},
	{regexp.MustCompile(`^the app .*out of memory`),
		Diagnosis{Cause: "Out of memory", Field: "memory_limit", Ran: true}},
	{regexp.MustCompile(`files outside volumes`), Diagnosis{Cause: "Disk limit exceeded", Field: "layer_limit"}},
	{regexp.MustCompile(`^the volume .* limit of`), Diagnosis{Cause: "Disk limit exceeded", Field: "volume_limit"}},
	{regexp.MustCompile(`^the (pinned |local )?image .*not on this docker host|^the registry no longer has`),
		Diagnosis{
			Cause: "Image not available",
			Remedy: "The Docker host does not have this exact image and cannot pull it. Upload or push the image, " +
				"or change the image or the pull policy.",
			Field: "repository",
		}},
	{regexp.MustCompile(`rate limit|toomanyrequests`), Diagnosis{
		Cause:  "Registry rate limit reached",
		Remedy: "The registry is rejecting further pulls. Try again later, or add credentials for a higher limit.",
		Login:  true,
	}},
	{regexp.MustCompile(`cpu architecture|no matching manifest|no match for platform|exec format error`),
		wrongArchitecture},
	{regexp.MustCompile(`registry .*(be reached|unreachable)|reach the registry`), Diagnosis{
		Cause: "Registry unreachable",
		Remedy: "The Docker host cannot connect to the registry. Check the registry's name in the image, or ask an " +
			"administrator to check the host's network and proxy settings.",
		Field: "repository",
	}},
	{regexp.MustCompile(`no access to the image|registry .*denie[sd]|pull access denied|unauthorized|no basic auth`),
		Diagnosis{
			Cause: "Access to the image denied",
			Remedy: "The image is private or does not exist. Check its name. If it is private, add registry " +
				"credentials that can pull it.",
			Field: "repository",
			Login: true,
		}},
	{regexp.MustCompile(`there is no image|^the image .*not (found|exist)|manifest unknown|name unknown`), Diagnosis{
		Cause:  "Image not found",
		Remedy: "The registry has no image with this name and tag. Check both for typos.",
		Field:  "repository",
	}},
	{regexp.MustCompile(`could not select device driver|no known gpu vendor`), Diagnosis{
		Cause: "No GPU available",
		Remedy: "The Docker host has no GPU that Docker can use. Add a placement constraint such as " +
			"node.labels.gpu == true, or request no GPUs.",
		Field: "constraints",
	}},
	{regexp.MustCompile(`unable to find (user|group)`), Diagnosis{
		Cause:  "User not found in the image",
		Remedy: "The image is set to run as a user or group that it does not contain. Correct USER in its Dockerfile.",
		Field:  "repository",
	}},
	{regexp.MustCompile(`no command specified`), Diagnosis{
		Cause:  "No command",
		Remedy: "The image has no default command. Enter the command that starts the app.",
		Field:  "command",
	}},
	{regexp.MustCompile(`no space left on device|disk quota exceeded`), Diagnosis{
		Cause:  "Docker host out of disk space",
		Remedy: "Ask an administrator to free disk space on the Docker host, then start the app again.",
	}},
	{regexp.MustCompile(`oom-killed|minimum memory limit`), Diagnosis{
		Cause:  "Out of memory",
		Remedy: "The memory limit is too low to start the app. Raise it.",
		Field:  "memory_limit",
	}},
	{regexp.MustCompile(`nfs export`), Diagnosis{
		Cause:  "Data mount unavailable",
		Remedy: "The Docker host cannot mount an NFS export that the app uses. Ask an administrator to check it.",
		Field:  "data_mounts",
	}},
	{regexp.MustCompile(`error response from daemon|oci runtime`), Diagnosis{
		Cause: "Docker error",
		Remedy: "Docker reported an unexpected error. Try again. If it persists, send the error details to an " +
			"administrator.",
	}},
}

// Diagnose explains the reason of a failure. lastOutput is the last line that the app wrote, and is optional.
func Diagnose(reason msg.Text, lastOutput string) Diagnosis {
	text := reason.String()
	if strings.HasPrefix(text, "The app's code fails") { // the app's own words follow
		return Diagnosis{Cause: "Error in the code", Remedy: reason}
	}
	if named := missingCommand.FindStringSubmatch(text); named != nil {
		return Diagnosis{
			Cause: "Command not found",
			Remedy: msg.New("The image has no executable named %s. The command must start with a program in the "+
				"image, unless the image has an entrypoint.", named[1]),
			Raw:   reason,
			Field: "command",
		}
	}
	if named := deniedCommand.FindStringSubmatch(text); named != nil {
		return Diagnosis{
			Cause: "Command not executable",
			Remedy: msg.New("%s is not an executable file. Start it with its interpreter, such as sh or python, or "+
				"run chmod +x on it in the Dockerfile.", named[1]),
			Raw:   reason,
			Field: "command",
		}
	}
	words := strings.ToLower(userValues.ReplaceAllString(text, ""))
	for _, known := range diagnoses {
		if !known.pattern.MatchString(words) {
			continue
		}
		d := known.Diagnosis
		if d.Remedy == "" {
			d.Remedy = reason
		} else {
			d.Raw = reason
		}
		return d
	}
	if code := exitCode.FindStringSubmatch(words); code != nil {
		return diagnoseExit(reason, code[1], lastOutput)
	}
	return Diagnosis{Remedy: reason}
}

// diagnoseExit recognizes the failures that Docker cannot report, because they happen in the container's process.
func diagnoseExit(reason msg.Text, code, lastOutput string) Diagnosis {
	d := Diagnosis{Raw: reason, Field: "command"}
	switch output := strings.ToLower(lastOutput); {
	case strings.Contains(output, "exec format error"):
		d = wrongArchitecture
		d.Raw = reason
	case code == "127", strings.HasPrefix(output, "exec ") && strings.HasSuffix(output, "no such file or directory"):
		d.Cause = "Command not found"
		d.Remedy = "The command needs a program, interpreter or library that is not in the image. Check the command " +
			"and the entrypoint."
	case code == "126":
		d.Cause = "Command not executable"
		d.Remedy = "The command runs a file that is not executable. Start it with its interpreter, such as sh or " +
			"python, or run chmod +x on it in the Dockerfile."
	case code == "0":
		d.Cause, d.Raw = "The app exited", ""
		d.Remedy = msg.Join(" ", reason, "The command must start a web server that stays in the foreground.")
	default:
		d.Cause, d.Raw = "The app crashed", ""
		d.Remedy = msg.Join(" ", reason, "Check the logs, the command and the environment variables.")
	}
	d.Ran = true
	return d
}
