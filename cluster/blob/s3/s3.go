// Package s3 stores objects in an S3-compatible bucket (Amazon S3, Ceph, MinIO) and turns the store's errors into
// readable messages. It never interprets objects or deletes them on its own.
//
// Invariants:
//   - An object is stored completely or not at all.
//   - Requests to an unresponsive store time out, and no object is held in memory.
package s3

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"kiosc/cluster/blob"
)

const (
	scheme = "s3://"
	// amazon is where files go without another address.
	amazon = "https://s3.amazonaws.com"
	// dialTimeout bounds the way to a store, DefaultSilence how long one may neither take nor say anything.
	dialTimeout    = 10 * time.Second
	DefaultSilence = time.Minute
	// tries are how often a request is sent that has not reached the store, or met a fault there.
	tries = 5
	// atOnce is how much is sent as one request. Stores take up to 5 GiB so, some a little less. What is larger goes in
	// parts, of which a store may keep some that no file has, where a manager dies in between.
	atOnce = 4 << 30
	// partSize is small because a part is buffered to compute its checksum. S3 allows maxParts per object.
	partSize = 64 << 20
	maxParts = 10_000
)

// Config says which store it is, and who asks.
type Config struct {
	// Endpoint is the store's address, such as https://s3.example.org; empty for Amazon's.
	Endpoint string
	// Region is for stores that don't tell it themselves.
	Region               string
	AccessKey, SecretKey string
	// SessionToken belongs to a temporary access key.
	SessionToken string
	// RoleEndpoint is the URL of an instance metadata service that provides credentials instead. It has no default.
	RoleEndpoint string
	// CAs may have signed the store's certificate; nil for those of the system.
	CAs *x509.CertPool
	// Silence is how long the store may neither take nor say anything; 0 for DefaultSilence.
	Silence time.Duration
}

// Client has the files of one bucket whose names begin alike. It is safe for use by many goroutines.
type Client struct {
	client           *minio.Client
	name, prefix     string
	store, accessKey string // for errors
}

// Is tells whether an address is one of a bucket, and not a path.
func Is(address string) bool { return strings.HasPrefix(address, scheme) }

// New makes the bucket of an address such as s3://bucket/folder. It asks the store nothing yet.
func New(address string, c Config) (*Client, error) {
	name, folder, _ := strings.Cut(strings.TrimPrefix(address, scheme), "/")
	if folder = strings.Trim(folder, "/"); folder != "" {
		folder += "/"
	}
	if name == "" {
		return nil, errors.New("the bucket URL must have the form s3://bucket/folder")
	}
	endpoint, err := url.Parse(cmp.Or(c.Endpoint, amazon))
	if err != nil || endpoint.Host == "" || endpoint.Scheme != "https" && endpoint.Scheme != "http" ||
		strings.Trim(endpoint.Path, "/") != "" {
		return nil, errors.New("the S3 endpoint must be a URL such as https://s3.example.org")
	}
	creds, err := c.credentials()
	if err != nil {
		return nil, err
	}
	client, err := minio.New(endpoint.Host, &minio.Options{
		Creds:      creds,
		Secure:     endpoint.Scheme == "https",
		Region:     c.Region,
		Transport:  c.transport(),
		MaxRetries: tries,
	})
	if err != nil {
		return nil, err
	}
	return &Client{
		client:    client,
		name:      name,
		prefix:    folder,
		store:     endpoint.Scheme + "://" + endpoint.Host,
		accessKey: cmp.Or(c.AccessKey, "(IAM)"),
	}, nil
}

// URL returns the path-style URL of the folder, with a trailing slash.
func (b *Client) URL() string { return b.store + "/" + b.name + "/" + b.prefix }

func (c Config) transport() http.RoundTripper {
	dialer := &net.Dialer{Timeout: dialTimeout}
	return &http.Transport{
		Proxy: http.ProxyFromEnvironment,
		DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := dialer.DialContext(ctx, network, addr)
			if err != nil {
				return nil, err
			}
			return impatient{conn, cmp.Or(c.Silence, DefaultSilence)}, nil
		},
		TLSClientConfig:     &tls.Config{RootCAs: c.CAs},
		TLSHandshakeTimeout: dialTimeout,
		DisableCompression:  true,
		MaxIdleConnsPerHost: 16,
	}
}

// impatient is a connection that fails when nothing goes over it for a while, in either direction.
type impatient struct {
	net.Conn
	silence time.Duration
}

func (c impatient) Read(p []byte) (int, error) {
	if err := c.SetDeadline(time.Now().Add(c.silence)); err != nil {
		return 0, err
	}
	return c.Conn.Read(p)
}

func (c impatient) Write(p []byte) (int, error) {
	if err := c.SetDeadline(time.Now().Add(c.silence)); err != nil {
		return 0, err
	}
	return c.Conn.Write(p)
}

// Put sends a file, and replaces one of that name.
func (b *Client) Put(ctx context.Context, name string, f *os.File) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	size := info.Size()
	_, err = b.client.PutObject(ctx, b.name, b.prefix+name, io.NewSectionReader(f, 0, size), size,
		minio.PutObjectOptions{
			DisableMultipart: size <= atOnce,
			PartSize:         uint64(max(partSize, size/maxParts+1)),
			SendContentMd5:   true, // required by buckets with Object Lock
		})
	return b.explain(err)
}

// Get writes what is in a file.
func (b *Client) Get(ctx context.Context, name string, to io.Writer) error {
	file, err := b.client.GetObject(ctx, b.name, b.prefix+name, minio.GetObjectOptions{})
	if err != nil {
		return b.explain(err)
	}
	defer file.Close()
	_, err = io.Copy(to, file)
	return b.explain(err)
}

// Names are those of the files that begin so, in their order.
func (b *Client) Names(ctx context.Context, start string) (names []string, err error) {
	files, err := b.Files(ctx, start)
	for _, f := range files {
		names = append(names, f.Key)
	}
	return names, err
}

// Files lists the files whose names have a prefix.
func (b *Client) Files(ctx context.Context, start string) (files []blob.Info, err error) {
	for file := range b.client.ListObjectsIter(ctx, b.name, minio.ListObjectsOptions{Prefix: b.prefix + start}) {
		if file.Err != nil {
			return nil, b.explain(file.Err)
		}
		name := strings.TrimPrefix(file.Key, b.prefix)
		files = append(files, blob.Info{Key: name, Size: file.Size, Modified: file.LastModified})
	}
	return files, ctx.Err()
}

// Remove removes a file. It may be gone already.
func (b *Client) Remove(ctx context.Context, name string) error {
	return b.explain(b.client.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{}))
}
