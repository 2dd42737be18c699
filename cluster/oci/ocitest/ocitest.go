// Package ocitest builds the files of docker save for tests. Their layers are arbitrary bytes.
package ocitest

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"strings"

	"kiosc/cluster/oci"
)

// Image is an image with the content of its layers.
type Image struct {
	Name   string
	Layers []string
	// Platform is linux/amd64 if it is empty.
	Platform string
}

// File is an entry of a tar file.
type File struct {
	Name    string
	Content []byte
}

type object = map[string]any

func encode(v any) []byte {
	text, _ := json.Marshal(v) // it has only strings and numbers
	return text
}

// Config returns the image's configuration, which exposes port 8080.
func (i Image) Config() []byte {
	digests := []string{}
	for _, layer := range i.Layers {
		digests = append(digests, oci.BlobOf([]byte(layer)).Digest)
	}
	os, architecture, ok := strings.Cut(i.Platform, "/")
	if !ok {
		os, architecture = "linux", "amd64"
	}
	return encode(object{"os": os, "architecture": architecture,
		"rootfs": object{"type": "layers", "diff_ids": digests},
		"config": object{"ExposedPorts": object{"8080/tcp": object{}, "53/udp": object{}}}})
}

// ID returns the digest of the configuration.
func (i Image) ID() string { return oci.BlobOf(i.Config()).Digest }

// Classic returns the files that Docker 24 and earlier save.
func Classic(images ...Image) (files []File) {
	var index []object
	for n, i := range images {
		config, layers := strings.TrimPrefix(i.ID(), "sha256:")+".json", []string{}
		for at, layer := range i.Layers {
			layers = append(layers, fmt.Sprintf("%d-%d/layer.tar", n, at))
			files = append(files, File{layers[at], []byte(layer)})
		}
		files = append(files, File{config, i.Config()})
		index = append(index, object{"Config": config, "RepoTags": strings.Fields(i.Name), "Layers": layers})
	}
	return append(files, File{"manifest.json", encode(index)})
}

// Layout returns an OCI layout with compressed layers and one multi-platform index, and the digest of that index.
func Layout(images ...Image) (files []File, digest string) {
	add := func(kind string, content []byte) object {
		b := oci.BlobOf(content)
		files = append(files, File{"blobs/" + strings.Replace(b.Digest, ":", "/", 1), content})
		return object{"mediaType": "application/vnd.oci.image." + kind, "digest": b.Digest, "size": b.Size}
	}
	manifests := []object{{"digest": oci.BlobOf([]byte("a platform that was not pulled")).Digest}}
	for _, i := range images {
		var layers []object
		for _, layer := range i.Layers {
			layers = append(layers, add("layer.v1.tar+gzip", Gzip([]byte(layer))))
		}
		manifest := object{"schemaVersion": 2, "config": add("config.v1+json", i.Config()), "layers": layers}
		manifests = append(manifests, add("manifest.v1+json", encode(manifest)))
	}
	index := add("index.v1+json", encode(object{"schemaVersion": 2, "manifests": manifests}))
	index["annotations"] = object{"io.containerd.image.name": images[0].Name}
	return append(files, File{"index.json", encode(object{"manifests": []object{index}})}), fmt.Sprint(index["digest"])
}

// Tar packs files. Writing to memory cannot fail.
func Tar(files []File) []byte {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, f := range files {
		_ = w.WriteHeader(&tar.Header{Name: f.Name, Size: int64(len(f.Content)), Mode: 0o644})
		_, _ = w.Write(f.Content)
	}
	_ = w.Close()
	return out.Bytes()
}

// Gzip compresses content.
func Gzip(content []byte) []byte {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, _ = w.Write(content)
	_ = w.Close()
	return out.Bytes()
}
