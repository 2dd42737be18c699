package state

import (
	"errors"
	"time"
)

var bucketFormerReviews = bucket("former_reviews") // container id → latest expiry of a removed review link

// ReviewMemory is how long after a review link's expiry its visitors still get anonymous pages.
const ReviewMemory = 30 * 24 * time.Hour

// rememberReview outlives the link and its container, because a reviewer's bookmark does.
func (l *Link) rememberReview(tx *Tx) error {
	if !l.Review || tx.FeatureLevel() < ReleaseA3110a68 {
		return nil
	}
	until, stale := l.ExpiresAt, [][]byte(nil)
	err := each(tx, bucketFormerReviews, nil, func(id []byte, expiry time.Time) bool {
		if string(id) == l.Container {
			until = latest(until, expiry)
		} else if expiry.Add(ReviewMemory).Before(l.CreatedAt) {
			stale = append(stale, []byte(string(id)))
		}
		return true
	})
	for _, id := range stale {
		err = errors.Join(err, tx.delete(bucketFormerReviews, id))
	}
	return errors.Join(err, tx.put(bucketFormerReviews, []byte(l.Container), until))
}

// ExpectsReviewers reports whether a container has a review link, or had one recently.
func (tx *Tx) ExpectsReviewers(container string, at time.Time) (bool, error) {
	since := at.Add(-ReviewMemory)
	expiry, _, err := get[time.Time](tx, bucketFormerReviews, []byte(container))
	if err != nil || expiry.After(since) {
		return err == nil, err
	}
	return tx.InReview(container, since)
}
