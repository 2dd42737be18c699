package versionarchive

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

// Process is what an image runs. Empty fields keep the values of the base image.
type Process struct {
	Entrypoint, Command []string
	// Env has entries of the form NAME=value. A bare name removes a variable.
	Env        []string
	WorkingDir string
	Port       int
}

// imageConfig is an image's configuration. Fields that it does not change stay as they were written.
type imageConfig struct {
	fields map[string]json.RawMessage
	Config v1.Config
	RootFS v1.RootFS
	// History is decoded only to extend it.
	History []json.RawMessage
}

func parseImageConfig(content []byte) (*imageConfig, error) {
	c := new(imageConfig)
	for _, to := range []any{c, &c.fields} {
		if err := json.Unmarshal(content, to); err != nil {
			return nil, fmt.Errorf("reading the image's configuration: %w", err)
		}
	}
	return c, nil
}

// run applies a process by the rules of docker run.
func (c *imageConfig) run(p Process) {
	if len(p.Entrypoint) > 0 {
		c.Config.Entrypoint, c.Config.Cmd = p.Entrypoint, nil
	}
	if len(p.Command) > 0 {
		c.Config.Cmd = p.Command
	}
	replaced := make(map[string]bool)
	for _, variable := range p.Env {
		name, _, _ := strings.Cut(variable, "=")
		replaced[name] = true
	}
	c.Config.Env = slices.DeleteFunc(c.Config.Env, func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return replaced[name]
	})
	for _, variable := range p.Env {
		if strings.Contains(variable, "=") {
			c.Config.Env = append(c.Config.Env, variable)
		}
	}
	if p.WorkingDir != "" {
		c.Config.WorkingDir = p.WorkingDir
	}
	c.Config.ExposedPorts = map[string]struct{}{fmt.Sprintf("%d/tcp", p.Port): {}}
	c.Config.Healthcheck = nil // Kiosc does not run it either
}

func (c *imageConfig) addLayer(layer v1.Descriptor, at time.Time) {
	c.RootFS.DiffIDs = append(c.RootFS.DiffIDs, layer.Digest)
	if len(c.History) > 0 { // it must list all layers or none
		c.History = append(c.History, encode(v1.History{Created: v1.Time{Time: at},
			CreatedBy: "Kiosc: " + layer.Annotations[contentAnnotation]}))
	}
}

func (c *imageConfig) encode(at time.Time) []byte {
	c.fields["created"], c.fields["config"], c.fields["rootfs"] = encode(at), encode(c.Config), encode(c.RootFS)
	if len(c.History) > 0 {
		c.fields["history"] = encode(c.History)
	}
	return encode(c.fields)
}
