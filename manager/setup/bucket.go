//go:build linux

package setup

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"kiosc/cluster/blob/s3"
	"kiosc/manager/settings"
)

// CheckBucket reports whether the environment and the manager's settings lack what an s3:// location needs. It accepts
// any other location, and does not contact the server.
func (m *Machine) CheckBucket(location string, environment []string) error {
	if !s3.Is(location) {
		return nil
	}
	env, err := readEnvFile(filepath.Join(m.etc, "manager.env"))
	if err != nil {
		return err
	}
	var lines []string
	for _, values := range []map[string]string{env.values, variables(environment)} {
		for name, value := range values {
			if value != "" && slices.Contains(settings.ForS3, strings.TrimSuffix(name, "_FILE")) {
				lines = append(lines, name+"="+value)
			}
		}
	}
	v := settings.New(settings.Manager)
	v.Use(pflag.NewFlagSet("", pflag.ContinueOnError), settings.ForS3...)
	if err = v.Read(lines); err == nil {
		_, err = v.Bucket(location)
	}
	return err
}
