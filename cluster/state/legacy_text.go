package state

import (
	"fmt"

	"kiosc/cluster/msg"
)

// storedText returns a message that Apply is about to store, in the wording of the cluster's feature level. It must not
// contain text from a command or a record, which older managers store unchanged.
func (tx *Tx) storedText(text msg.Text) msg.Text {
	// Below level 6, managers of all releases must store the same, released wording.
	if tx.FeatureLevel() >= ReleaseA3110a68 {
		return text
	}
	return msg.Verbatim(text.Render(releasedEnglish{}))
}

// logText is storedText for a line of a container's log, which is never translated.
func (tx *Tx) logText(format string, args ...any) string {
	if tx.FeatureLevel() < Level7 {
		format = level6Key(format)
	}
	if tx.FeatureLevel() < ReleaseA3110a68 {
		format = releasedEnglish{}.Key(format)
	}
	return fmt.Sprintf(format, args...)
}

// releasedEnglish renders messages with releasedTexts.
type releasedEnglish struct{ msg.English }

func (releasedEnglish) Key(key string) string {
	for _, text := range releasedTexts {
		if text.current == key {
			return text.released
		}
	}
	return key
}

func (r releasedEnglish) Format(key string, args []string) string {
	return r.English.Format(r.Key(key), args)
}

// releasedTexts lists the stored texts that were reworded at level 6. Both wordings take the same arguments. If a text
// was reworded again, current is its entry in level6Texts.
var releasedTexts = []struct{ current, released string }{
	// Container logs
	{": nothing is listening on port %d in the container.", ": nothing listens on port %d in the container."},
	{": the request timed out.", ": there was no answer in time."},
	{": the app did not send a valid HTTP response.", ": it gave no proper answer in HTTP."},
	{": %s is unreachable.", ": %s can't be reached."},
	{"A page of the app requested %s, which is outside the app's base URL. Configure the base URL in the app, " +
		"or ask an administrator to enable app subdomains (KIOSC_APP_DOMAIN).",
		"A page of the app asked for %s, which is outside of the app's address. Tell the app its base URL, or " +
			"ask administrators for hosts of their own for apps (KIOSC_APP_DOMAIN)."},
	{"The app reached its limit of concurrent requests, so some were delayed or rejected. An administrator " +
		"can raise the limits (KIOSC_APP_REQUESTS, KIOSC_APP_STREAMS).",
		"More came at once than an app is allowed to get, so visitors had to wait or were refused. " +
			"Administrators can raise the limits (KIOSC_APP_REQUESTS, KIOSC_APP_STREAMS)."},
	{"Kiosc gave up after %d of %d retries. %s the container to try again.",
		"Given up after %d of %d retries. %s the container to have it tried again."},
	{"The Docker host %s is down. Log lines that it had not sent yet are lost.",
		"The Docker host %s is down. Lines of the log that it had not sent are lost."},
	{" The container is restarting on %s.", " The container is started on %s."},
	{"The Docker host %s is being drained. The container is moving to another host.",
		"The Docker host %s is being drained. The container moves to another one."},
	{"The container exited because Docker or its host was restarted. Restarting it.",
		"Docker or its host was restarted, which ended the container. It is started again."},
	{"The instance is being replaced. It will be removed after its users have left.",
		"The instance is replaced. It ends when its visitors have left it."},

	// Timeline events
	{"succeeded", "is done"},
	{"failed", "has failed"},
	{"was superseded by another action", "was overtaken by another action"},
	{"rotate %s succeeded", "rotate %s is done"},
	{"detach {project} from the upstream site", "change {project} here from now on, and not at the upstream site"},
	{"update {project} from the upstream site", "update {project} as it is at the upstream site"},
	{"synchronize the members of {project} from the upstream site: %d added, %d changed, %d removed",
		"take over the members of {project} from the upstream site: %d new, %d changed, %d removed"},

	// Reasons for a failure
	{"The app is running but does not respond at its heartbeat URL.",
		"It runs and does not answer at its heartbeat URL."},
	{"The app ran out of memory and was killed. Its limit is %s, and its last measured peak was %s. Raise the " +
		"container's memory limit, or reduce the app's memory usage.",
		"The app ran out of memory and was ended: its limit is %s; it was last seen to use up to %s. Raise the " +
			"memory limit of the container, or have the app use less."},
	{"The app ran out of memory and was killed. Its limit is %s. Raise the container's memory limit, or " +
		"reduce the app's memory usage.",
		"The app ran out of memory and was ended: its limit is %s. Raise the memory limit of the container, or " +
			"have the app use less."},
	{"The app ran out of memory and was killed. It has no limit, but its Docker host had no free memory. Its " +
		"last measured peak was %s. Set a memory reservation for the container, or reduce the app's memory usage.",
		"The app ran out of memory and was ended: it has no limit, and its Docker host had no memory left; it " +
			"was last seen to use up to %s. Reserve memory for the container, or have the app use less."},
	{"The app ran out of memory and was killed. It has no limit, but its Docker host had no free memory. Set " +
		"a memory reservation for the container, or reduce the app's memory usage.",
		"The app ran out of memory and was ended: it has no limit, and its Docker host had no memory left. " +
			"Reserve memory for the container, or have the app use less."},
	{"An instance is running but has not responded for %d minutes.",
		"An instance runs and has not answered for %d minutes."},
	{"The Docker container %s no longer exists on its Docker host.",
		"The Docker container %s is gone from its Docker host."},
	{"The app terminated with exit code %d immediately after it started.",
		"The process in the container ended with exit code %d right after its start."},
	{"The app terminated with exit code %d.", "The process in the container ended with exit code %d."},
	{"The rolling update was stopped because a new instance failed. The previous instances keep running.",
		"The update has stopped, because a new instance has failed; those from before go on."},

	// Errors of startInPool, which scalePool stores as a reason
	{"The container cannot start, because the image %s is no longer allowed on this site. Choose another " +
		"image, or ask an administrator to allow it.",
		"The image %s is not allowed on this site any more, so the container is not started. Choose another " +
			"image, or ask the people who run this site to allow it."},
	{"The data mount \"%s\" is not available to this project. Remove it, or ask an administrator for access.",
		"This project has no data mount \"%s\". Leave it out, or ask the people who run this site for it."},
	{"The folder \"%s\" of the data mount \"%s\" cannot be mounted separately, because %s. Mount the whole " +
		"data mount instead.",
		"The folder \"%s\" of the data mount \"%s\" can't be had by itself, because %s. Leave out the folder."},
	{"it is on an NFS export", "that is an NFS export"},
	{"apps can write to a parent directory", "apps can write above it"},
	{"Stop an unused container, or ask an administrator to raise the quota.",
		"Stop a container that nobody needs, or ask the people who run this site for more."},
	{"The container quota of %s is reached: %s of %s containers are running or starting. %s",
		"The quota of %s is used up: %s of %s containers run or start. %s"},
	{"A CPU quota applies to %s. Set a CPU limit or reservation for the container, then start it.",
		"There is a quota of CPUs for %s. Give the container a CPU limit or reservation, then start it."},
	{"The CPU quota of %s does not allow %s more CPUs: %s of %s are in use. %s",
		"The quota of %s has no room for %s CPUs: %s of %s are used. %s"},
	{"A memory quota applies to %s. Set a memory limit or reservation for the container, then start it.",
		"There is a quota of memory for %s. Give the container a memory limit or reservation, then start it."},
	{"The memory quota of %s does not allow another %s: %s of %s are in use. %s",
		"The quota of %s has no room for %s of memory: %s of %s are used. %s"},
}
