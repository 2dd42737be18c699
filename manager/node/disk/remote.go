package disk

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// networkFileSystems keep their data on other machines.
var networkFileSystems = []string{"nfs", "nfs4", "cifs", "smb3", "ceph", "lustre", "gpfs", "beegfs", "afs", "wekafs",
	"fuse.glusterfs", "fuse.ceph-fuse", "fuse.sshfs", "fuse.s3fs", "fuse.rclone"}

// IsRemote reports whether a directory is on a network file system. It reads only the mount table and follows no
// symbolic links, because accessing the directory blocks while its server is down.
func IsRemote(dir string) bool {
	mounts, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		return false
	}
	dir, err = filepath.Abs(dir)
	return err == nil && isRemote(string(mounts), dir)
}

func isRemote(mounts, dir string) (remote bool) {
	longest := 0
	for line := range strings.Lines(mounts) {
		fields := strings.Fields(line)
		if len(fields) < 3 {
			continue
		}
		point := strings.TrimSuffix(strings.ReplaceAll(fields[1], `\040`, " "), "/") + "/"
		if strings.HasPrefix(dir+"/", point) && len(point) >= longest { // a later mount covers an earlier one
			longest, remote = len(point), slices.Contains(networkFileSystems, fields[2])
		}
	}
	return remote
}
