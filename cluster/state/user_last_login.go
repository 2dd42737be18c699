package state

import "time"

var bucketLastLogins = bucket("last_logins") // user id → time; zero if the user has never logged in

// setLastLogin is part of the commands that create a user or a session, so it costs no Raft entry of its own.
func (tx *Tx) setLastLogin(user string, at time.Time) error {
	if tx.FeatureLevel() < ReleaseA3110a68 || tx.raw(bucketUsers, []byte(user)) == nil {
		return nil
	}
	return tx.put(bucketLastLogins, []byte(user), at)
}

// LastLogin returns when a user last opened a browser session, or the zero time for never. known is false if the user
// was imported, synced or created below LastLogins, and has not logged in since.
func (tx *Tx) LastLogin(user string) (at time.Time, known bool, err error) {
	return get[time.Time](tx, bucketLastLogins, []byte(user))
}
