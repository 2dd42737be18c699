package sharing

import (
	"strings"
	"time"

	"kiosc/cluster/fault"
)

// reviewSecret begins the secrets of links for a review and of their visitors. No other secret has a dot.
const reviewSecret = "review."

// reviewMemory is for how long after a link's end its visitors' browsers are known, to which nothing may tell whose the
// app was.
const reviewMemory = 30 * 24 * time.Hour

func secretPrefix(review bool) string {
	if review {
		return reviewSecret
	}
	return ""
}

// ForReview tells whether a secret is that of a link for a review or of one of its visitors, valid or not.
func ForReview(secret string) bool { return strings.HasPrefix(secret, reviewSecret) }

var (
	errNoReview = fault.Field("review", "Visitors have instances of their own here, whose logs tell when "+
		"reviewers come. Let all visitors share the app first, with replicas if you like.")
	errNotAccepted = fault.New(fault.Invalid, "Accept the text to open the app.")
)
