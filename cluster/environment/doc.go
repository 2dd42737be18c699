// Package environment describes the environments that Kiosc builds for deployed code: an interpreter, packages, system
// libraries and command-line tools in spec.DependenciesPath. It defines what the CLI, the manager and the builder in an
// installation's container exchange.
//
// Invariants:
//   - A Plan is a pure function of the files, the main file and the Framework. Equal inputs have equal encodings.
//   - A Plan is self-contained, because the builder gets none of the app's code.
//   - A Frozen list and a Failure come from a container that runs users' code, so their readers limit and check them.
//   - No value contains the credentials of a mirror or a proxy.
package environment
