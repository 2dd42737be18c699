package sharing

import (
	"strings"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
)

// reviewSecret begins the secrets of links for a review and of their visitors. No other secret has a dot.
const reviewSecret = "review."

func secretPrefix(review bool) string {
	if review {
		return reviewSecret
	}
	return ""
}

// ForReview tells whether a secret is that of a link for a review or of one of its visitors, valid or not.
func ForReview(secret string) bool { return strings.HasPrefix(secret, reviewSecret) }

// ExpectsReviewers reports whether an anonymous request for a container may come from a reviewer, such as from a
// bookmark in another browser. If that cannot be determined, it reports true.
func (s *Service) ExpectsReviewers(container string) (expects bool) {
	err := s.store.View(func(tx *state.Tx) (err error) {
		expects, err = tx.ExpectsReviewers(container, time.Now())
		return err
	})
	return expects || err != nil
}

var (
	errNoReview = fault.Field("review", "Review links need an app that all users share, because the log of an "+
		"on-demand instance reveals when a reviewer visits. Change the app's instance mode first.")
	errNoVersionReview = fault.Field("review", "Review links need a version that all users share, because the log "+
		"of an on-demand instance reveals when a reviewer visits. Change the app's instance mode and publish it again.")
	errNotAccepted = fault.New(fault.Invalid, "Accept the terms to open the app.")
)
