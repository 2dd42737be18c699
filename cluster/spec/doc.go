// Package spec defines an app's settings and the field table from which forms, REST, CLI flags and the manual are
// generated.
//
// It never reads the cluster state. A Spec is stored in commands and records, so its Go field names are stored keys,
// and validation must give the same result in every release for a given feature level.
package spec
