//go:build e2e

package e2e_test

import (
	"net/http"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// requestAccessForLayout puts a request on the Members page. Its user comes from the proxy's error page.
func requestAccessForLayout(k *testbed.Kiosc, b *browser, app string) {
	const name = "konstantin.oberndorfer"
	status, body := k.Request(http.MethodPost, "/kioscadmin/api/users/create", map[string]any{
		"username": name,
		"password": testbed.Password,
		"email":    name + "@nephrology.example.org",
	})
	require.Equal(b, http.StatusCreated, status, string(body))
	p := &somebody{browser: open(b.TB, b.base), name: name}
	p.logIn(testbed.Password)
	p.visit("/containers/proxy/" + app + "/")
	p.sees("This app does not exist, or you have no access.")
	p.follow("Request access")
	p.fill("Message", "I am writing the methods section of the kidney paper, and need the marker genes of cluster 7.")
	p.press("Request access")
	p.sees("has received your request")
}
