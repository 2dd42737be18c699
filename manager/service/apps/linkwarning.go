package apps

import (
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

// linkWarning says what a stop means for the visitors of a container's links. It is empty without active links.
func linkWarning(tx *state.Tx, c *state.Workload) (msg.Text, error) {
	links, err := tx.LinksOf(c.ID)
	var share, review int
	for _, l := range links {
		switch {
		case l.Public, !l.ExpiresAt.After(time.Now()):
		case l.Review:
			review++
		default:
			share++
		}
	}
	var warning msg.Text
	if review > 0 && c.Container.Version != nil {
		warning = "This published version has an active review link, so Kiosc will start it again within a minute."
	} else if review > 0 {
		warning = msg.Plural(review,
			"This app has %d active review link. Reviewers cannot start a stopped app, so they will be locked out.",
			"This app has %d active review links. Reviewers cannot start a stopped app, so they will be locked out.")
	}
	if share > 0 {
		warning = msg.Join(" ", warning, msg.Plural(share,
			"This app has %d active share link. Its visitors will be disconnected, and can start the app again.",
			"This app has %d active share links. Their visitors will be disconnected, and can start the app again."))
	}
	return warning, err
}
