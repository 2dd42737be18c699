// Package envbuild builds the environment of deployed code inside an installation's container, as the helper mode
// environment.BuilderMode. micromamba installs binaries; uv and R install what the Conda channels lack.
//
// Invariants:
//   - The image provides only glibc and a shell. micromamba and uv run only if their checksums match.
//   - Only the tools solve dependencies. This package selects the source of each requirement.
//   - An exact pin is installed or the build fails. A Python name that was found in the code never goes to an index.
//   - micromamba never sees the credentials of a mirror, so it cannot write them to the environment or the cache.
//   - Equal packages result in equal files as far as possible, because the store deduplicates by content.
package envbuild
