package client

import "context"

// PackageList is the exact content of a revision's environment.
type PackageList struct {
	Revision uint64 `json:"revision"`
	// Recorded is false if the revision has installed nothing yet, or if its result has no list.
	Recorded bool `json:"recorded"`
	// Language is "python" or "r", and Version that of the interpreter. Each is nil if it is unknown.
	Language *string `json:"language"`
	Version  *string `json:"version"`
	// Architecture is "amd64" or "arm64".
	Architecture *string   `json:"architecture"`
	Packages     []Package `json:"packages"`
	// Warnings name the differences from what the folder has asked for.
	Warnings []string `json:"warnings"`
}

// Package is an installed package.
type Package struct {
	// Ecosystem is "conda", "python" or "r".
	Ecosystem string `json:"ecosystem"`
	Name      string `json:"name"`
	Version   string `json:"version"`
	// Build is the build string of a Conda package.
	Build *string `json:"build"`
	// Source is a channel, a repository or a URL.
	Source string  `json:"source"`
	SHA256 *string `json:"sha256"`
}

// Packages returns what a revision of a container, or a published version, has installed. Revision 0 is the current.
func (c *Client) Packages(ctx context.Context, container string, revision uint64) (PackageList, error) {
	return call[PackageList](ctx, c, get("/containers/api/packages/{container}", container).param("revision", revision))
}
