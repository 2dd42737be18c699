package settings_test

import (
	"fmt"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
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
	v, err := read(t, settings.Dev, "KIOSC_ADMIN_PASSWORD_FILE="+file(t, "\ufeffseveral words\r\n"))
	require.NoError(t, err)
	require.Equal(t, "several words", v.Manager.AdminPassword)
	_, err = read(t, settings.Dev, "KIOSC_ADMIN_PASSWORD_FILE="+file(t, "\ufeff\r\n"))
	require.ErrorContains(t, err, "empty")
}

func TestSecretFile_WarnsIfTypingWouldDiffer(t *testing.T) {
	for content, warnings := range map[string]int{"\ufeffp ä\r\n": 0, "p\xe4": 1, "pa \r\n": 1, "p\u00a0a": 1} {
		v, err := read(t, settings.Dev, "KIOSC_BACKUPS_PASSPHRASE_FILE="+file(t, content))
		require.NoError(t, err)
		require.Len(t, v.Warnings, warnings, "%q", content)
	}
}

func TestSecretVariable_WarnsIfTypingWouldDiffer(t *testing.T) {
	for secret, warnings := range map[string]int{"p ä": 0, "\ufeffpa": 1, "pa\r": 1, "pa\u0308": 1} {
		v := settings.New(settings.Dev)
		v.Use(pflag.NewFlagSet("", pflag.ContinueOnError))
		require.NoError(t, v.Read([]string{"KIOSC_BACKUPS_PASSPHRASE=" + secret}))
		require.Equal(t, secret, v.Manager.Backups.Passphrase, "earlier backups need it")
		require.Len(t, v.Warnings, warnings, "%q", secret)
	}
}

func TestSettings_AcceptFormNotation(t *testing.T) {
	hashes := func(flags ...string) map[string]uint32 {
		v, err := read(t, settings.Dev, "", flags...)
		require.NoError(t, err)
		return v.Hashes()
	}
	require.Equal(t,
		hashes("--timeline-days=14", "--docker-min-free-disk=1610612736,5%", "--support-url=it@example.org",
			"--trusted-proxies=127.0.0.1,127.0.0.2"),
		hashes("--timeline-days=2 weeks", "--docker-min-free-disk=5 %; 1,5 Gi", "--support-url=IT <it@example.org>",
			"--trusted-proxies=127.0.0.1;\u00a0127.0.0.2"))
}

func TestRead_KeepsSecretsOutOfInstallSettings(t *testing.T) {
	cert, key := testbed.MakeCertificate(t, "ca.test")
	v, err := read(t, settings.Dev, "KIOSC_INSTALL_PROXY=http://ana:s3cret@proxy.test:3128\n"+
		"KIOSC_INSTALL_CA_FILE="+file(t, string(key)+string(cert)))
	require.NoError(t, err)
	require.Equal(t, string(cert), v.Manager.Install.CA)
	require.Contains(t, fmt.Sprint(v.Given()), "KIOSC_INSTALL_PROXY=http://proxy.test:3128")
	for _, invalid := range []string{"http://ana:s3/cret@proxy.test", "ana:s3cret@proxy.test:3128"} {
		_, err = read(t, settings.Dev, "KIOSC_INSTALL_PROXY="+invalid)
		require.ErrorContains(t, err, "KIOSC_INSTALL_PROXY")
		require.NotContains(t, err.Error(), "cret")
	}
}
