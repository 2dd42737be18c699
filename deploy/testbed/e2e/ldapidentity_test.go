//go:build e2e

package e2e_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

func withDirectory(t *testing.T, env ...string) (*testbed.Kiosc, *testbed.Slapd) {
	t.Parallel()
	d := testbed.StartSlapd(t, "acme")
	return testbed.Start(t, append(env, "ENABLE_LDAP=true", "AUTH_LDAP_SERVER_URI="+d.Plain,
		"AUTH_LDAP_BIND_DN="+d.BindDN, "AUTH_LDAP_BIND_PASSWORD="+testbed.SlapdBindPassword,
		"AUTH_LDAP_USER_SEARCH_BASE="+d.People)...), d
}

// directoryLogin logs in and returns the person with the UUID of their account.
func directoryLogin(k *testbed.Kiosc, name string) (p *person, id string) {
	k.Helper()
	p = &person{Kiosc: k}
	status, _ := p.logIn(name, "secret")
	require.Equal(k, http.StatusFound, status, name)
	var users []struct {
		Name string `json:"username"`
		ID   string `json:"sodar_uuid"`
	}
	require.NoError(k, json.Unmarshal([]byte(k.CLI("user", "ls", "--json")), &users))
	for _, u := range users {
		if u.Name == name {
			id = u.ID
		}
	}
	require.NotEmpty(k, id)
	return p, id
}

func TestDirectoryAccount_PersonalVolumeFollowsTheEntry(t *testing.T) {
	k, d := withDirectory(t)
	app := k.List()[0].UUID
	k.CLI("container", "update", app, "--instances", "per user", "--max-instances", "3",
		"--volumes", "work-{user}:/work")
	volumeOf := func(name, id string) string {
		b := open(t, "http://"+k.Addr)
		b.visit("/containers/proxy/" + app + "/")
		b.do(chromedp.WaitVisible("#username"), chromedp.SendKeys("#username", name),
			chromedp.SendKeys("#password", "secret"), chromedp.Click("form button"))
		b.until("the app is open", `Number(document.getElementById("value")?.textContent) > 0`)
		host := eval[string](b, `document.body.innerText.match(/container (\w+)/)[1]`)
		require.Contains(t, k.Docker("inspect", "--format", "{{range .Config.Env}}{{println .}}{{end}}", host),
			"KIOSC_USER_UUID="+id)
		return k.Docker("inspect", "--format", "{{range .Mounts}}{{.Name}}{{end}}", host)[0]
	}
	dn := d.AddPerson("meier", "secret", nil)
	first, id := directoryLogin(k, "meier")
	k.CLI("member", "add", "Demo", "meier", "contributor")
	volume := volumeOf("meier", id)

	dn = d.Rename(dn, "schulz")
	d.AddPerson("meier", "secret", nil)
	second, secondID := directoryLogin(k, "meier")
	_, sees := second.may()
	require.False(t, sees, "a reused name has no role")
	_, sees = first.may()
	require.True(t, sees, "a renamed user keeps session and role")
	k.CLI("member", "add", "Demo", "meier", "contributor")
	require.NotEqual(t, volume, volumeOf("meier", secondID))
	require.Equal(t, volume, volumeOf("schulz", id))

	d.Set(dn, "accountExpires", "132000000000000000")
	k.CLI("task", "run", "ldap-sync")
	in, _ := first.may()
	require.False(t, in, "an expired account is logged out")
}

func TestDirectoryAccount_AdministratorDecides(t *testing.T) {
	k, d := withDirectory(t, "AUTH_LDAP_ID_ATTRIBUTE=employeeNumber")
	before := make(map[string]string)
	for _, name := range []string{"same-page", "other-page", "same-cli", "other-cli"} {
		dn := d.AddPerson(name, "secret", nil) // without an ID, the account is not bound
		_, before[name] = directoryLogin(k, name)
		d.Delete(dn)
		k.CLI("task", "run", "ldap-sync")
		d.AddPerson(name, "secret", map[string][]string{"employeeNumber": {"no-" + name}, "sn": {"Newcomer"}})
		status, page := (&person{Kiosc: k}).logIn(name, "secret")
		require.Equal(t, http.StatusForbidden, status)
		require.Contains(t, page, "Ask an administrator")
	}
	require.Contains(t, k.CLI("user", "bind", "other-cli", "--dry-run"), "Newcomer")
	k.CLI("user", "bind", "same-cli")
	k.CLI("user", "retire", "other-cli")

	b := open(t, "http://"+k.Addr)
	logIn(b)
	b.visit("/kioscadmin/overview")
	b.until("the overview asks for a decision", `document.body.innerText.includes("Some LDAP users cannot log in")`)
	b.shot("ldap-overview")
	b.visit("/kioscadmin/users/update/" + before["other-page"])
	b.until("the form warns against activation", `document.body.innerText.includes("If you activate this account")`)
	b.shot("ldap-update")
	b.visit("/kioscadmin/overview/users")
	b.shot("ldap-users")
	for name, button := range map[string]string{"same-page": "#bind", "other-page": "#retire"} {
		b.do(chromedp.Click(`#decisions a[href$="` + before[name] + `"]`))
		b.until("the entry is shown", `!!document.querySelector("#retire") && document.readyState === "complete"`)
		b.shot("ldap-decision")
		b.do(chromedp.Click(button), chromedp.Click("dialog.ask .btn-danger"))
		b.until("the list is shown", `location.pathname.endsWith("/users") && document.readyState === "complete"`)
	}
	b.until("no decision is left", `document.querySelector("#decisions") === null`)
	for name, id := range before {
		_, now := directoryLogin(k, name)
		require.Equal(t, strings.HasPrefix(name, "same"), now == id, name)
		before[name] = now
	}

	t.Log("all IDs change")
	for name := range before {
		d.Set("uid="+name+","+d.People, "employeeNumber", "rebuilt-"+name)
	}
	status, _ := (&person{Kiosc: k}).logIn("same-page", "secret")
	require.Equal(t, http.StatusForbidden, status)
	b.visit("/kioscadmin/overview/users")
	b.shot("ldap-rebuilt")
	b.do(chromedp.Click("#decisions button"), chromedp.Click("dialog.ask .btn-danger"))
	b.until("the account is bound", `document.querySelector("#decisions") === null`)
	_, now := directoryLogin(k, "same-page")
	require.Equal(t, before["same-page"], now)
}
