// Package matrix contains only tests. They try every operation with every role through every interface and compare the
// results with docs/permissions.md. They also check the import rules and the developer documentation.
//
// Invariant: every web UI and API route is in the table of operations or in the list of routes that need no permission.
package matrix
