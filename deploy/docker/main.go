// Command docker writes an image of Kiosc, for managers and agents alike, as an archive for "docker load":
//
//	go run ./deploy/docker kiosc:dev bin/kiosc | docker load
//
// It has the static program, and what that uses of a system: CA certificates, by which servers are checked, and
// iptables and restic with their libraries. They come from this machine, or from the files of another system, also for
// another processor. Nothing is fetched, and the same files make the same archive.
package main

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"strconv"
	"time"
)

func main() {
	log.SetFlags(0)
	log.SetPrefix("image: ")
	root := flag.String("system", "/", "directory with the files of a system for the program's processor")
	doc := flag.String("doc", "", "directory whose files go to /usr/share/doc")
	flag.Parse()
	if flag.NArg() != 2 {
		log.Fatal("usage: go run ./deploy/docker [-system DIR] [-doc DIR] IMAGE PROGRAM >ARCHIVE")
	}
	if err := write(os.Stdout, flag.Arg(0), flag.Arg(1), system(*root), *doc); err != nil {
		log.Fatal(err)
	}
}

// write makes the archive: the image's one layer, what containers of it begin with, and a list of both.
func write(to io.Writer, name, program string, from system, doc string) error {
	created, err := buildTime()
	if err != nil {
		return err
	}
	var files bytes.Buffer
	processor, err := fill(&files, program, from, doc)
	if err != nil {
		return err
	}
	// The label marks the container as Kiosc's own on the admin page; an agent's has the value agent. A manager needs
	// no rights. An agent runs as root with all capabilities but NET_ADMIN dropped: see compose.agent.yaml.
	config, err := json.Marshal(map[string]any{
		"architecture": processor,
		"os":           "linux",
		"created":      created,
		"config": map[string]any{
			"User":       "10001:10001",
			"Entrypoint": []string{"/usr/local/bin/kiosc"},
			"Cmd":        []string{"manager"},
			"Healthcheck": map[string]any{
				"Test":        []string{"CMD", "/usr/local/bin/kiosc", "health", "manager"},
				"StartPeriod": time.Minute,
			},
			"Labels": map[string]string{"org.kiosc.role": "manager"},
		},
		"rootfs": map[string]any{"type": "layers", "diff_ids": []string{"sha256:" + sum(files.Bytes())}},
	})
	if err != nil {
		return err
	}
	list, err := json.Marshal([]map[string]any{{
		"Config":   sum(config) + ".json",
		"RepoTags": []string{name},
		"Layers":   []string{"layer.tar"},
	}})
	if err != nil {
		return err
	}
	out := newArchive(to)
	out.file("manifest.json", 0o644, list)
	out.file(sum(config)+".json", 0o644, config)
	out.file("layer.tar", 0o644, files.Bytes())
	return out.close()
}

func sum(content []byte) string {
	hash := sha256.Sum256(content)
	return hex.EncodeToString(hash[:])
}

// buildTime is what others take it to be, too: SOURCE_DATE_EPOCH, in seconds, where that is set.
func buildTime() (time.Time, error) {
	text := os.Getenv("SOURCE_DATE_EPOCH")
	if text == "" {
		return time.Now().UTC().Truncate(time.Second), nil
	}
	seconds, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return time.Time{}, fmt.Errorf("SOURCE_DATE_EPOCH is no number of seconds: %w", err)
	}
	return time.Unix(seconds, 0).UTC(), nil
}
