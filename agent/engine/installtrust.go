package engine

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/pem"
	"errors"
	"io"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/image"

	"kiosc/cluster/environment"
	"kiosc/cluster/transfer"
)

const (
	// trustFile is outside installDir, where a lock file could have its name.
	trustFile = "/kiosc-ca.pem"
	// maxRoots limits a file of certificates from an image, in bytes.
	maxRoots = 4 << 20
)

var (
	// trustVariables name the only certificates that a tool trusts. R reads that of curl, and uv that of OpenSSL.
	trustVariables = []string{"SSL_CERT_FILE", "CURL_CA_BUNDLE", "REQUESTS_CA_BUNDLE", "PIP_CERT", "GIT_SSL_CAINFO",
		"CONDA_SSL_VERIFY", "MAMBA_SSL_VERIFY", "NODE_EXTRA_CA_CERTS"}
	// systemRoots are the files of Debian and Alpine, Red Hat, and SUSE.
	systemRoots = []string{"/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt",
		"/etc/ssl/ca-bundle.pem"}
)

// needsTrustFile is true for every build, because the base image has no certificates.
func needsTrustFile(job *transfer.Install) bool {
	_, builds := environment.ParseCommand(job.Command)
	return builds || job.CA != ""
}

func trustEnvironment(job *transfer.Install) (env []string) {
	if needsTrustFile(job) {
		for _, name := range trustVariables {
			env = append(env, name+"="+trustFile)
		}
	}
	return env
}

// copyTrustFile gives an installation's container the roots of the site, of this host and of its own image.
func (e *Engine) copyTrustFile(ctx context.Context, name string, job *transfer.Install) error {
	if !needsTrustFile(job) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	created, err := e.docker.ContainerInspect(ctx, name)
	if err != nil {
		return explain(err, "inspecting the Docker container")
	}
	info, err := e.docker.ImageInspect(ctx, created.Image)
	if err != nil {
		return explain(err, "inspecting the image")
	}
	files := [][]byte{[]byte(job.CA)}
	for _, file := range systemRoots {
		roots, err := os.ReadFile(file)
		if err != nil && !errors.Is(err, os.ErrNotExist) { // a host has at most one of them
			e.logger.Warn("an installation cannot use this host's CA certificates", "error", err)
		}
		files = append(files, roots)
	}
	for _, file := range rootFilesOf(&info) {
		roots, err := e.readContainerFile(ctx, name, file)
		if err != nil && !errdefs.IsNotFound(err) {
			return explain(err, "reading the image's CA certificates")
		}
		files = append(files, roots)
	}
	roots := mergeCertificates(files)
	var buffer bytes.Buffer
	archive := tar.NewWriter(&buffer)
	err = archive.WriteHeader(&tar.Header{Name: trustFile[1:], Mode: 0o644, ModTime: time.Now(), Size: int64(len(roots))})
	_, written := archive.Write(roots)
	if err := errors.Join(err, written, archive.Close()); err != nil {
		return err
	}
	return explain(e.docker.CopyToContainer(ctx, name, "/", &buffer, container.CopyToContainerOptions{}),
		"copying the CA certificates")
}

// rootFilesOf lists where an image can have the certificates that its tools trust.
func rootFilesOf(info *image.InspectResponse) []string {
	files := slices.Clone(systemRoots)
	if info.Config != nil {
		for _, variable := range info.Config.Env {
			if name, file, _ := strings.Cut(variable, "="); slices.Contains(trustVariables, name) && path.IsAbs(file) {
				files = append(files, file)
			}
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(files)))
}

// readContainerFile follows symbolic links, and returns nothing for a directory.
func (e *Engine) readContainerFile(ctx context.Context, name, file string) ([]byte, error) {
	content, stat, err := e.docker.CopyFromContainer(ctx, name, file)
	if err == nil && stat.LinkTarget != "" { // Docker has resolved it completely
		content.Close()
		content, _, err = e.docker.CopyFromContainer(ctx, name, stat.LinkTarget)
	}
	if err != nil {
		return nil, err
	}
	defer content.Close()
	archive := tar.NewReader(content)
	if _, err := archive.Next(); err != nil {
		return nil, err
	}
	return io.ReadAll(io.LimitReader(archive, maxRoots))
}

// mergeCertificates drops repetitions, which every TLS connection would parse again.
func mergeCertificates(files [][]byte) (merged []byte) {
	seen := make(map[string]bool)
	for _, file := range files {
		for block, rest := pem.Decode(file); block != nil; block, rest = pem.Decode(rest) {
			if strings.HasSuffix(block.Type, "CERTIFICATE") && !seen[string(block.Bytes)] {
				merged, seen[string(block.Bytes)] = append(merged, pem.EncodeToMemory(block)...), true
			}
		}
	}
	return merged
}
