package settings_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager/settings"
)

func TestSecretFile_IsReadAsAnEditorShowsIt(t *testing.T) {
	for content, want := range map[string]string{
		"\ufeffpä\r\n":                      "pä",
		"\xff\xfep\x00\xe4\x00\r\x00\n\x00": "pä",
		"\xfe\xff\x00p\x00\xe4\x00\n":       "pä",
		"\xff\xfe\x80\x00\x81":              "\xff\xfe\x80\x00\x81", // random bytes
	} {
		v, err := read(t, settings.Dev, "KIOSC_BACKUPS_PASSPHRASE_FILE="+file(t, content))
		require.NoError(t, err)
		require.Equal(t, want, v.Manager.Backups.Passphrase)
	}
	_, err := read(t, settings.Dev, "KIOSC_ADMIN_PASSWORD_FILE="+file(t, "\ufeff\r\n"))
	require.ErrorContains(t, err, "empty")
}
