package disk

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestIsRemote_UsesTheInnermostMount(t *testing.T) {
	const mounts = `/dev/vda1 / ext4 rw 0 0
systemd-1 /mnt/nas autofs rw 0 0
nas:/export /mnt/nas nfs4 rw 0 0
/dev/vdb /mnt/nas/scratch xfs rw 0 0
//nas/share /mnt/my\040share cifs rw 0 0
`
	for dir, want := range map[string]bool{
		"/var/backups/kiosc":   false,
		"/mnt/nas":             true,
		"/mnt/nas/kiosc":       true,
		"/mnt/nasty":           false,
		"/mnt/nas/scratch/a":   false,
		"/mnt/my share/backup": true,
	} {
		assert.Equal(t, want, isRemote(mounts, dir), dir)
	}
}
