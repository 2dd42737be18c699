package state

import "kiosc/cluster/msg"

// worded returns a message that Apply creates and may store, in the wording of the cluster's feature level: below level
// 7, managers of the previous release must store the same bytes. The arguments are unchanged, so they may come from a
// command or a record.
func (tx *Tx) worded(text msg.Text) msg.Text {
	if tx.FeatureLevel() >= Level7 {
		return text
	}
	return text.ReplaceKey(level6Key)
}

func level6Key(key string) string {
	for _, text := range level6Texts {
		if text.current == key {
			return text.released
		}
	}
	return key
}

// level6Texts lists the stored texts that were reworded at level 7. Both wordings take the same arguments.
var level6Texts = []struct{ current, released string }{
	// Logs
	{": nothing is listening on port %d in the Docker container.",
		": nothing is listening on port %d in the container."},
	{"Kiosc gave up after %d of %d retries. %s the app to try again.",
		"Kiosc gave up after %d of %d retries. %s the container to try again."},
	{" The app is restarting on %s.", " The container is restarting on %s."},
	{"The Docker host %s is being drained. The app is moving to another host.",
		"The Docker host %s is being drained. The container is moving to another host."},
	{"The app exited because Docker or its host was restarted. Restarting it.",
		"The container exited because Docker or its host was restarted. Restarting it."},
	{"The app is stopped, and restarts automatically with the current copy of its volume.",
		"The container is stopped, and restarts automatically with the current copy of its volume."},
	{"The app is stopped while its volumes are transferred, and restarts automatically.",
		"The container is stopped while its volumes are transferred, and restarts automatically."},

	// Timeline events
	{"open app {container}", "open the app of {container}"},
	{"%s app {container} %s", "%s container {container} %s"},
	{"deployment of revision %d of app {container} failed",
		"deployment of revision %d of container {container} failed"},
	{"deployment of revision %d of app {container} failed; revision %d is restored",
		"deployment of revision %d of container {container} failed; revision %d is restored"},
	{"deployment of revision %d of app {container} succeeded",
		"deployment of revision %d of container {container} succeeded"},
	{"stop app {container} because of its disk usage. %s", "stop container {container} because of its disk usage. %s"},
	{"evict app {container} from its Docker host. %s", "evict container {container} from its Docker host. %s"},
	{"image of app {container} changed from %s to %s", "image of container {container} changed from %s to %s"},
	{"app {container} has failed. %s", "container {container} has failed. %s"},

	// Reasons for a failure
	{"The app is moving to another Docker host. %s", "The container is moving to another Docker host. %s"},
	{"The app was stopped, and its volumes are kept. %s", "The container was stopped, and its volumes are kept. %s"},
	{"it listens on port %s, not %s. Change the app port in the settings, or the port in the code.",
		"it listens on port %s, not %s. Change the container port, or the port in the app."},
	{"it listens only on %s, which is unreachable from outside its Docker container. Configure it to " +
		"listen on 0.0.0.0.",
		"it listens only on %s, which is unreachable from outside the container. Configure it to listen on 0.0.0.0."},
	{"nothing is listening on port %s in the Docker container.", "nothing is listening on port %s in the container."},
	{"The app ran out of memory and was killed. It has no limit, but its Docker host had no free memory. Its last " +
		"measured peak was %s. Set a memory reservation for the app, or reduce its memory usage.",
		"The app ran out of memory and was killed. It has no limit, but its Docker host had no free memory. Its last " +
			"measured peak was %s. Set a memory reservation for the container, or reduce the app's memory usage."},
	{"The app ran out of memory and was killed. It has no limit, but its Docker host had no free memory. Set a " +
		"memory reservation for the app, or reduce its memory usage.",
		"The app ran out of memory and was killed. It has no limit, but its Docker host had no free memory. Set a " +
			"memory reservation for the container, or reduce the app's memory usage."},
	{"The app ran out of memory and was killed. Its limit is %s, and its last measured peak was %s. Raise the app's " +
		"memory limit, or reduce its memory usage.",
		"The app ran out of memory and was killed. Its limit is %s, and its last measured peak was %s. Raise the " +
			"container's memory limit, or reduce the app's memory usage."},
	{"The app ran out of memory and was killed. Its limit is %s. Raise the app's memory limit, or reduce its memory " +
		"usage.",
		"The app ran out of memory and was killed. Its limit is %s. Raise the container's memory limit, or reduce " +
			"the app's memory usage."},

	// Errors of startInPool and checkStart, which pools and deployments store
	{"The app cannot start, because the image %s is no longer allowed on this site. Choose another image, or ask an " +
		"administrator to allow it.",
		"The container cannot start, because the image %s is no longer allowed on this site. Choose another image, " +
			"or ask an administrator to allow it."},
	{"A CPU quota applies to %s. Set a CPU limit or reservation for the app, then start it.",
		"A CPU quota applies to %s. Set a CPU limit or reservation for the container, then start it."},
	{"A memory quota applies to %s. Set a memory limit or reservation for the app, then start it.",
		"A memory quota applies to %s. Set a memory limit or reservation for the container, then start it."},
	{"Stop an unused app, or ask an administrator to raise the quota.",
		"Stop an unused container, or ask an administrator to raise the quota."},
	{"The instance quota of %s is reached: %s of %s instances are running or starting. %s",
		"The container quota of %s is reached: %s of %s containers are running or starting. %s"},
}
