package webui_test

import (
	"net/http"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/msg"
	"kiosc/manager/auth"
	"kiosc/manager/service"
	"kiosc/manager/settings"
)

// siteWithSettings has a manager with one setting by a variable, and one with a secret.
func siteWithSettings(t *testing.T) *testSite {
	v := settings.New(settings.Dev)
	v.Use(pflag.NewFlagSet("", pflag.ContinueOnError))
	require.NoError(t, v.Read([]string{"KIOSC_NODE_GRACE=2m", "EMAIL_URL=smtp://ana:hidden@mail.example.org",
		"EMAIL_SENDER=kiosc@example.org"}))
	return newSiteWith(t, service.Config{
		Site: service.Settings{Shown: v.Shown()},
		Check: func(values map[string]string) map[string]msg.Text {
			_, mistakes := v.With(values)
			return mistakes
		},
	})
}

func TestSettings_SectionIsSavedCompletelyOrNotAtAll(t *testing.T) {
	s := siteWithSettings(t)
	const page, life, idle = "/kioscadmin/overview/settings", "KIOSC_SESSION_LIFE", "KIOSC_SESSION_IDLE"
	stored := func() (values []string) {
		all, err := s.Service.Site.Settings(auth.Operator())
		require.NoError(t, err)
		for _, one := range all {
			if one.SetTo != "" {
				values = append(values, one.Variable+"="+one.SetTo)
			}
		}
		return values
	}
	got := s.post("root", page, life, "96h", idle, "soon")
	require.Equal(t, http.StatusBadRequest, got.status)
	require.Empty(t, stored())
	for _, text := range []string{"No settings were changed.", `value="96h"`, `value="soon"`, `id="e-` + idle} {
		require.Contains(t, got.body, text)
	}
	require.NotContains(t, got.body, `id="e-`+life)

	got = s.post("root", page, life, "96h", idle, "12h")
	require.Equal(t, page+"?saved=section-sessions#section-sessions", got.header.Get("Location"))
	require.Equal(t, []string{life + "=96h", idle + "=12h"}, stored())

	s.post("root", page, life, "", "was-"+life, "", idle, "6h", "was-"+idle, "")
	require.Equal(t, []string{life + "=96h", idle + "=6h"}, stored(), "an old form keeps the changes of others")

	require.Contains(t, s.get("root", page).body, `name="reset" value="`+life+`"`)
	s.post("root", page, life, "96h", idle, "6h", "reset", life)
	require.Equal(t, []string{idle + "=6h"}, stored())

	require.Equal(t, http.StatusBadRequest, s.post("root", page, "KIOSC_NODE_GRACE", "5m").status, "locked")
	require.Equal(t, []string{idle + "=6h"}, stored())
}

func TestAdministratorsChangeSettings(t *testing.T) {
	s := siteWithSettings(t)
	const list, idle, local = "/kioscadmin/overview/settings", "/kioscadmin/settings/KIOSC_SESSION_IDLE",
		"/kioscadmin/settings/PROJECTROLES_ALLOW_LOCAL_USERS"
	for _, user := range []string{"owner", "outsider"} {
		require.Equal(t, http.StatusForbidden, s.get(user, list).status)
		require.Equal(t, http.StatusForbidden, s.post(user, idle, "value", "1h").status)
	}
	body := s.get("root", list).body
	require.Contains(t, body, "Idle session timeout")
	require.Contains(t, body, "Locked by a variable or flag on a manager (m1: 2m).")
	require.NotContains(t, body, `name="KIOSC_NODE_GRACE"`)
	require.Contains(t, body, "<code>KIOSC_LISTEN</code>", "those that only a start changes")
	require.NotContains(t, body, "hidden@")
	require.NotContains(t, body, "EMAIL_URL_FILE")

	require.Contains(t, s.get("root", idle).body, "Default: 72h. At least 30m.")
	got := s.post("root", idle, "value", "soon")
	require.Equal(t, http.StatusBadRequest, got.status)
	require.Contains(t, got.body, "Enter a duration of at least 30m.")
	require.Contains(t, got.body, `value="soon"`, "what was entered stays")
	require.Equal(t, http.StatusFound, s.post("root", idle, "value", " 12h ").status)
	body = s.get("root", list).body
	require.Contains(t, body, `value="12h"`)
	require.Contains(t, body, "Set by root")

	require.Contains(t, s.get("root", local).body, `<option value="" selected>Default (only if an administrator `)
	require.Equal(t, http.StatusFound, s.post("root", local, "value", "true").status)
	require.Contains(t, s.get("root", list).body, `<option value="true" selected>`)

	_, err := s.Service.Site.SetSettings(t.Context(), auth.Operator(),
		map[string]string{"PROJECTROLES_ALLOW_LOCAL_USERS": "on"})
	require.NoError(t, err)
	require.Contains(t, s.get("root", local).body, `<option value="on" selected>on</option>`,
		"saving the form changes nothing")

	require.Contains(t, s.get("root", "/kioscadmin/settings/KIOSC_NODE_GRACE").body,
		"Locked by a variable or flag on a manager (m1: 2m).")
	require.Equal(t, http.StatusBadRequest,
		s.post("root", "/kioscadmin/settings/KIOSC_NODE_GRACE", "value", "1m").status)
	require.Equal(t, http.StatusNotFound, s.get("root", "/kioscadmin/settings/KIOSC_LISTEN").status)
	require.Contains(t, s.get("root", "/timeline/site").body, "change the settings KIOSC_SESSION_IDLE=12h")
}

func TestSettingForm_TranslatesErrors(t *testing.T) {
	v := settings.New(settings.Dev)
	v.Use(pflag.NewFlagSet("", pflag.ContinueOnError))
	require.NoError(t, v.Read(nil))
	s := newSiteWith(t, service.Config{
		Site: service.Settings{Shown: v.Shown()},
		Check: func(values map[string]string) map[string]msg.Text {
			_, mistakes := v.With(values)
			return mistakes
		},
	})
	require.Equal(t, http.StatusFound, s.post("root", "/account/language", "language", "de").status)
	for name, want := range map[string]string{
		"KIOSC_SESSION_IDLE":  "Geben Sie eine Dauer von mindestens 30m ein.",
		"KIOSC_TIMELINE_DAYS": "Geben Sie eine Zahl zwischen 0 und 36500 ein.",
		"KIOSC_SUPPORT_URL":   "Geben Sie eine URL oder E-Mail-Adresse ein",
	} {
		require.Contains(t, s.post("root", "/kioscadmin/settings/"+name, "value", "soon").body, want)
	}
}
