package envbuild

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/bzip2"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/klauspost/compress/zstd"

	"kiosc/cluster/environment"
)

const maxToolArchive = 64 << 20

// tool is a single binary from a conda-forge package. Its version is fixed, because the builder reads its messages.
type tool struct {
	name string
	// files are by subdir.
	files map[string]toolFile
}

// toolFile has the SHA-256 checksums of a package and of the binary in it.
type toolFile struct{ name, archive, binary string }

var micromamba = tool{"micromamba", map[string]toolFile{
	"linux-64": {"micromamba-2.9.0-0.tar.bz2",
		"8761c382127e6363bd9e0a2451aa3ef90d071a79133f736e2f759a3bf13040dd",
		"366cd9cd8be14df1ab8ed50352a82111082a36686b2d389fdb79a92c3fafb3e3"},
	"linux-aarch64": {"micromamba-2.9.0-0.tar.bz2",
		"e705ffeed90ce0659eb546e4b1e1028c9eaf0bc9cc854867b19ac5ce0ba5852f",
		"9f93b974adcb4d166996af969b6cd371287d1a3e52733704727884d9b74cb7a7"},
}}

func (t tool) path() string { return filepath.Join(environment.CacheDir, "bin", t.name) }

// fetchTool downloads the binary unless the cache has an intact copy.
func (b *builder) fetchTool(ctx context.Context, t tool) error {
	file, ok := t.files[subdir]
	if !ok {
		return fmt.Errorf("%s is not available for this CPU architecture", t.name)
	}
	if cached, err := os.Open(t.path()); err == nil {
		defer cached.Close()
		if checksum(cached) == file.binary {
			return nil
		}
	}
	c, path := b.conda.channels[0], "/"+subdir+"/"+file.name
	logf("Downloading %s", file.name)
	response, err := b.get(ctx, c.repository, path, nil)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusNotFound {
		return c.lacks(path)
	}
	archive, err := io.ReadAll(io.LimitReader(response.Body, maxToolArchive))
	if err != nil {
		return c.failure(err)
	}
	if sum := checksum(bytes.NewReader(archive)); sum != file.archive {
		return c.fail(environment.ToolChecksum, fmt.Sprintf("%s has SHA-256 %s, not %s", file.name, sum, file.archive))
	}
	binary, err := unpack(archive, file.name, "bin/"+t.name)
	if err != nil {
		return fmt.Errorf("unpacking %s: %w", file.name, err)
	}
	return writeFile(t.path(), binary, 0o755)
}

// checksum is empty if the content cannot be read.
func checksum(content io.Reader) string {
	hash := sha256.New()
	if _, err := io.Copy(hash, content); err != nil {
		return ""
	}
	return hex.EncodeToString(hash.Sum(nil))
}

// unpack returns one file of a Conda package in either format.
func unpack(archive []byte, name, member string) ([]byte, error) {
	base, ok := strings.CutSuffix(name, ".conda")
	if !ok {
		return untar(bzip2.NewReader(bytes.NewReader(archive)), member)
	}
	outer, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	if err != nil {
		return nil, err
	}
	packed, err := outer.Open("pkg-" + base + ".tar.zst")
	if err != nil {
		return nil, err
	}
	defer packed.Close()
	plain, err := zstd.NewReader(packed, zstd.WithDecoderConcurrency(1))
	if err != nil {
		return nil, err
	}
	defer plain.Close()
	return untar(plain, member)
}

func untar(archive io.Reader, member string) ([]byte, error) {
	for files := tar.NewReader(archive); ; {
		header, err := files.Next()
		if err != nil {
			return nil, err
		}
		if header.Name == member {
			content := make([]byte, header.Size)
			_, err = io.ReadFull(files, content)
			return content, err
		}
	}
}
