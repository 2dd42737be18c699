package client

import "context"

// Changes are the files and packages in which two revisions differ.
type Changes struct {
	// From is nil if To is the oldest revision.
	From     *uint64         `json:"from"`
	To       uint64          `json:"to"`
	Files    []FileChange    `json:"files"`
	Packages []PackageChange `json:"packages"`
	// FileCount and PackageCount include the changes that the lists omit.
	FileCount    int `json:"file_count"`
	PackageCount int `json:"package_count"`
	// Warnings say what could not be compared.
	Warnings []string `json:"warnings"`
}

// FileChange is a file or link that differs between two revisions. A history has only its path and change.
type FileChange struct {
	BundleChange
	// Diff has the hunks of a unified diff, with escapes for control characters. Note says what they do not show.
	Diff string `json:"diff,omitempty"`
	Note string `json:"note,omitempty"`
	// Deferred means that the response has reached a limit. Request the diff of this path.
	Deferred bool `json:"deferred,omitempty"`
}

// PackageChange has the versions of a package. Before is nil if it was added, and After if it was removed.
type PackageChange struct {
	Ecosystem string  `json:"ecosystem"`
	Name      string  `json:"name"`
	Before    *string `json:"before"`
	After     *string `json:"after"`
}

// RevisionDiff is everything in which two revisions differ.
type RevisionDiff struct {
	Changes
	Settings []SettingChange `json:"settings"`
}

// Diff compares two revisions of a container. If to is 0, it is the current revision, and if from is 0, it is the one
// before to. A path selects one file.
func (c *Client) Diff(ctx context.Context, container string, from, to uint64, path string) (RevisionDiff, error) {
	r := get("/containers/api/diff/{container}", container)
	return call[RevisionDiff](ctx, c, r.param("from", from).param("to", to).param("path", path))
}
