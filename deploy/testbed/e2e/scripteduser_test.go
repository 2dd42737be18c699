//go:build e2e

package e2e_test

import (
	"context"
	"encoding/json"
	"fmt"
	"html"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// scriptedUser finds the way to the witness app like a browser without JavaScript, at a fraction of Chromium's cost.
type scriptedUser struct {
	*testbed.Client
	http *http.Client
	site string
	note string // sent as X-Note
}

// followToApps is a CheckRedirect that follows only the redirect to the apps' origin.
func followToApps(r *http.Request, via []*http.Request) error {
	if len(via) > 1 || r.Response.StatusCode != http.StatusTemporaryRedirect {
		return http.ErrUseLastResponse
	}
	return nil
}

const arrivalLimit = 3 * time.Minute

func newScriptedUser(c *testbed.Client, site string) *scriptedUser {
	jar, err := cookiejar.New(nil)
	require.NoError(c, err)
	transport := &http.Transport{DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
		if addr != testbed.AppAddr(c.Addr) {
			addr = c.Addr
		}
		return new(net.Dialer).DialContext(ctx, network, addr)
	}}
	c.Cleanup(transport.CloseIdleConnections)
	return &scriptedUser{Client: c, site: site, http: &http.Client{Jar: jar, Transport: transport, Timeout: time.Minute,
		CheckRedirect: func(r *http.Request, _ []*http.Request) error {
			r.Header.Del("Referer") // browsers never name the URL that redirected
			return nil
		}}}
}

func (u *scriptedUser) send(method, address, body, header, value string) (*http.Response, string) {
	if strings.HasPrefix(address, "/") {
		address = u.site + address
	}
	r, err := http.NewRequest(method, address, strings.NewReader(body))
	require.NoError(u, err)
	r.Header = http.Header{header: {value}, "X-Note": {u.note}, "Content-Type": {"application/x-www-form-urlencoded"}}
	response, err := u.http.Do(r)
	require.NoError(u, err)
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	require.NoError(u, err)
	require.Contains(u, []int{http.StatusOK, http.StatusBadGateway, http.StatusServiceUnavailable}, response.StatusCode,
		"%s: %s", response.Request.URL, page)
	return response, string(page)
}

// firstFromApp repeats a step until the app itself responds.
func (u *scriptedUser) firstFromApp(step func() (*http.Response, string)) (got witnessed) {
	u.WaitWhile(arrivalLimit, func() string {
		response, page := step()
		if response.Header.Get("X-Witness") == "" {
			return fmt.Sprintf("stuck at %s: %s", response.Request.URL, page)
		}
		require.NoError(u, json.Unmarshal([]byte(page), &got))
		return ""
	})
	return got
}

// script requests a URL with the API token.
func (u *scriptedUser) script(address string) witnessed {
	return u.firstFromApp(func() (*http.Response, string) {
		return u.send(http.MethodGet, address, "", "Authorization", "token "+u.Token)
	})
}

var (
	mainForm   = regexp.MustCompile(`(?s)<main.*?<form method="(\w+)" action="([^"]*)"[^>]*>(.*?)</form>`)
	formFields = regexp.MustCompile(`(?s)<input[^>]* name="([^"]*)"[^>]* value="([^"]*)"|` +
		`<select[^>]* name="([^"]*)".*?<option value="([^"]*)" selected`)
	framedApp = regexp.MustCompile(`<iframe[^>]* src="([^"]*)"`)
)

// browse submits each form on the way as it is prefilled, and reloads pages that have none.
func (u *scriptedUser) browse(address string) witnessed {
	method, body := http.MethodGet, ""
	return u.firstFromApp(func() (*http.Response, string) {
		response, page := u.send(method, address, body, "Accept", "text/html")
		method, address, body = http.MethodGet, response.Request.URL.String(), ""
		if frame := framedApp.FindStringSubmatch(page); frame != nil {
			address = "http://" + response.Request.URL.Host + html.UnescapeString(frame[1])
		}
		if form := mainForm.FindStringSubmatch(page); form != nil {
			method, address, body = strings.ToUpper(form[1]), html.UnescapeString(form[2]), prefilled(form[3])
			if method == http.MethodGet {
				address, body = address+"?"+body, ""
			}
		}
		return response, page
	})
}

func prefilled(form string) string {
	values := make(url.Values)
	for _, field := range formFields.FindAllStringSubmatch(form, -1) {
		values.Set(field[1]+field[3], html.UnescapeString(field[2]+field[4]))
	}
	if values.Has("username") {
		values.Set("username", "admin")
		values.Set("password", testbed.Password)
	}
	return values.Encode()
}
