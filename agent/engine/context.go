package engine

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"

	"github.com/docker/docker/client"
	"github.com/docker/go-connections/tlsconfig"
)

// DefaultContext is the Docker context of the default socket. It is not stored.
const DefaultContext = "default"

// Context is a Docker context, as "docker context create" stores it.
type Context struct {
	Name, Host string
	// Remote is set if the engine is on another machine.
	Remote bool

	tls *tlsconfig.Options
}

// CurrentContext returns the name that "docker context use" has stored in the Docker CLI's configuration directory.
func CurrentContext(configDir string) (string, error) {
	file := filepath.Join(configDir, "config.json")
	raw, err := os.ReadFile(file)
	if err != nil || len(bytes.TrimSpace(raw)) == 0 { // the Docker CLI also continues without the file
		return DefaultContext, nil
	}
	var config struct{ CurrentContext string }
	if err := json.Unmarshal(raw, &config); err != nil {
		return "", fmt.Errorf("reading the current Docker context from %s: %w", file, err)
	}
	return cmp.Or(config.CurrentContext, DefaultContext), nil
}

// LoadContext reads a context from the Docker CLI's configuration directory.
func LoadContext(configDir, name string) (Context, error) {
	if name == DefaultContext {
		return Context{Name: name, Host: client.DefaultDockerHost}, nil
	}
	id := fmt.Sprintf("%x", sha256.Sum256([]byte(name)))
	var meta struct {
		Endpoints struct {
			Docker struct {
				Host          string
				SkipTLSVerify bool
			}
		}
	}
	raw, err := os.ReadFile(filepath.Join(configDir, "contexts", "meta", id, "meta.json"))
	if errors.Is(err, fs.ErrNotExist) {
		return Context{}, fmt.Errorf("the Docker context %q does not exist in %s", name, configDir)
	} else if err == nil {
		err = json.Unmarshal(raw, &meta)
	}
	if err != nil {
		return Context{}, fmt.Errorf("reading the Docker context %q: %w", name, err)
	}
	endpoint := meta.Endpoints.Docker
	c := Context{Name: name, Host: endpoint.Host}
	address, err := url.Parse(c.Host)
	switch {
	case err != nil || address.Scheme != "unix" && address.Scheme != "tcp":
		return Context{}, fmt.Errorf("the Docker context %q uses %q, but Kiosc supports only unix:// and tcp://", name,
			c.Host)
	case address.Scheme == "unix":
		return c, nil
	}
	ip, _ := netip.ParseAddr(address.Hostname()) // a name is no loopback address
	c.Remote = !ip.IsLoopback() && address.Hostname() != "localhost"
	stored := func(file string) string {
		file = filepath.Join(configDir, "contexts", "tls", id, "docker", file)
		if _, err := os.Stat(file); errors.Is(err, fs.ErrNotExist) {
			return ""
		}
		return file
	}
	options := tlsconfig.Options{CAFile: stored("ca.pem"), CertFile: stored("cert.pem"), KeyFile: stored("key.pem"),
		InsecureSkipVerify: endpoint.SkipTLSVerify, ExclusiveRootPools: true}
	if options.CAFile != "" || options.CertFile != "" || options.InsecureSkipVerify {
		c.tls = &options
	}
	return c, nil
}

func (c Context) String() string { return fmt.Sprintf("%s (Docker context %q)", c.Host, c.Name) }

// Check is the function Check for the engine of a context.
func (c Context) Check(ctx context.Context) error {
	docker, err := c.connect()
	if err != nil {
		return err
	}
	defer docker.Close()
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	switch _, err := docker.Ping(ctx); {
	case err == nil:
		return nil
	case errors.Is(err, os.ErrPermission):
		return errPermission(c.String())
	case c.tls != nil: // the cause may be a certificate
		return fmt.Errorf("%w at %s: %w", ErrUnavailable, c, err)
	}
	return fmt.Errorf("%w at %s; start Docker", ErrUnavailable, c)
}

// connect ignores DOCKER_CERT_PATH for a stored context, as the Docker CLI does.
func (c Context) connect() (*client.Client, error) {
	if c.Name == DefaultContext {
		return connect(c.Host)
	}
	opts := []client.Opt{client.WithVersionFromEnv(), client.WithAPIVersionNegotiation()}
	if c.tls != nil {
		config, err := tlsconfig.Client(*c.tls)
		if err != nil {
			return nil, fmt.Errorf("reading the TLS files of the Docker context %q: %w", c.Name, err)
		}
		opts = append(opts, client.WithHTTPClient(&http.Client{Transport: &http.Transport{TLSClientConfig: config},
			CheckRedirect: client.CheckRedirect}))
	}
	docker, err := client.NewClientWithOpts(append(opts, client.WithHost(c.Host))...)
	if err != nil {
		return nil, fmt.Errorf("the address of the Docker context %q is not valid: %w", c.Name, err)
	}
	return docker, nil
}
