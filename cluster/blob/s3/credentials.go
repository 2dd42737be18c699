package s3

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"kiosc/cluster/msg"
)

func (c Config) credentials() (*credentials.Credentials, error) {
	if c.RoleEndpoint == "" {
		return credentials.NewStaticV4(c.AccessKey, c.SecretKey, c.SessionToken), nil
	}
	at, err := url.Parse(strings.TrimRight(c.RoleEndpoint, "/"))
	if err != nil || at.Host == "" || at.Path != "" || at.Scheme != "http" && at.Scheme != "https" {
		return nil, errors.New("KIOSC_S3_ROLE_ENDPOINT must be an http or https URL without a path")
	}
	// The transport has no proxy, which would see the credentials or return those of its own machine.
	direct := singleHost{at.Host, &http.Transport{DisableKeepAlives: true}}
	return credentials.New(role{&credentials.IAM{
		Endpoint: at.String(),
		Client:   &http.Client{Transport: direct, Timeout: dialTimeout},
	}}), nil
}

// role provides the credentials of an instance role, and distinguishes its errors from those of the store.
type role struct{ *credentials.IAM }

func (r role) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	value, err := r.IAM.RetrieveWithCredContext(cc)
	if err != nil {
		return value, unavailable(msg.New("The metadata service at %s provided no S3 credentials: %s. Check that "+
			"this machine has a role.", r.Endpoint, err.Error()))
	}
	return value, nil
}

// singleHost rejects requests to other hosts, to which redirects or the library's own variables could lead.
type singleHost struct {
	host string
	next http.RoundTripper
}

func (s singleHost) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Host != s.host {
		return nil, fmt.Errorf("%s is not the configured host", r.URL.Host)
	}
	return s.next.RoundTrip(r)
}
