// Package supply brings Docker hosts what a revision needs: its image, its code and its dependencies. It runs on the
// leader, where package dispatch asks Supplier.Has before it sends a start or lets a drain stop an app.
//
// Work runs in operation.Groups, under keys that identify what it is for. It has no records: a new leader asks again,
// and finds what the hosts already have.
//
// Invariants:
//   - Only Provide and Run block. Has reports "not yet", and Config.Changed is called when that may have changed.
//   - A start without bundles causes no work unless its host reports that it cannot get the image.
//   - A failed start is reported by the agent, because only it knows whether the app still runs.
//   - A host is sent only the bundles of instances that are placed on it or are moving to it.
package supply
