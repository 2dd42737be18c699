package engine

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/volume"

	"kiosc/cluster/datamount"
	"kiosc/cluster/wire"
)

// exportPrefix begins the names of the volumes by which NFS exports are mounted.
func (e *Engine) exportPrefix() string { return e.networkName("data") + "-" }

// exportName is the name of a data mount's volume in Docker. Docker keeps a volume as it was made, so that another
// definition has another name.
func (e *Engine) exportName(d wire.DataMount) string {
	sum := sha256.Sum256(fmt.Appendln(nil, d.Source, d.Options, d.Writable))
	return e.exportPrefix() + d.Name + "-" + hex.EncodeToString(sum[:4])
}

// ensureExports makes the volumes of a container's NFS exports unless they are there. Docker mounts them at the start.
func (e *Engine) ensureExports(ctx context.Context, limit time.Duration, spec wire.Spec) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for _, d := range spec.DataMounts {
		server, dir := d.Source.Export()
		if server == "" {
			continue
		}
		options := cmp.Or(d.Options, datamount.DefaultOptions)
		if err := datamount.CheckOptions(options); err != nil {
			return &dataFault{d.Name, err.Error()}
		}
		access := "ro"
		if d.Writable {
			access = "rw"
		}
		_, err := e.ensureVolume(ctx, limit, "the volume of the data mount "+d.Name, volume.CreateOptions{
			Name:   e.exportName(d),
			Driver: "local",
			DriverOpts: map[string]string{
				"type":   "nfs",
				"device": ":" + dir,
				"o":      "addr=" + server + "," + access + "," + options,
			},
			Labels: map[string]string{labelCluster: e.cfg.ClusterID, labelNode: e.cfg.NodeID, labelData: d.Name},
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// pruneExports removes the volumes of the NFS exports that a Docker container had, unless others have them. The data is
// the server's and stays.
func (e *Engine) pruneExports(ctx context.Context, had []container.MountPoint) error {
	mine := func(m container.MountPoint) bool { return strings.HasPrefix(m.Name, e.exportPrefix()) }
	if !slices.ContainsFunc(had, mine) {
		return nil
	}
	e.networks.Lock() // as long as a Docker container is made, nothing shows that it will have one
	defer e.networks.Unlock()
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	for _, m := range had {
		if !mine(m) {
			continue
		}
		err := e.docker.VolumeRemove(ctx, m.Name, false)
		if err != nil && !errdefs.IsNotFound(err) && !errdefs.IsConflict(err) {
			return explain(err, "removing the volume "+m.Name)
		}
	}
	return nil
}

// unmounted finds the data mount in what Docker says where it can't mount an NFS export.
var unmounted = regexp.MustCompile(`error while mounting volume '[^']*/kiosc-[^/]*-data-([^/]+)-[0-9a-f]{8}/_data'`)
