// Package state is the replicated state machine: its records, the commands that change them, and queries. It holds all
// cluster-wide data, such as users, projects, apps, nodes, logs and small files. It does not use the network, Docker or
// Raft, and leaves authorization to the services.
//
// Four types describe an app:
//   - [Container] is its identity, current revision and desired state.
//   - [Revision] is an immutable version of its settings and image.
//   - [Instance] is the unit of scheduling: one Docker container that runs a revision on a host. A container has either
//     a primary instance or a pool.
//   - [Volume] is persistent storage with an owner, a host and an epoch.
//
// Invariants:
//   - Commands are atomic and deterministic. They depend only on their fields and the state, never on a clock,
//     randomness, map order or I/O.
//   - A released command keeps its number and meaning. New fields are optional, and new behavior requires a new
//     [FeatureLevel]; see docs/internals/stored-format.md.
//   - Commands contain secrets only sealed (environment variables) or hashed (passwords, tokens, sessions).
//
// A [Workload] is a container or one of its instances, whichever an ID refers to.
//
// A file's name begins with its object, such as container, instance, volume or user. The file has the types, limits,
// commands and queries of one topic. The legacy files hold the code for earlier feature levels.
package state
