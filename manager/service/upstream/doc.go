// Package upstream synchronizes projects, users and roles from another site through SODAR's remote project API, and
// serves that API to target sites. It also manages the list of these sites. Package tasks schedules the sync.
//
// Invariants:
//   - A response is validated completely first. One that is malformed, truncated or too large changes nothing.
//   - Syncing the same response again proposes no change to a user, project or role.
//   - The secret, which is part of the request URL, never appears in an error or a log.
package upstream
