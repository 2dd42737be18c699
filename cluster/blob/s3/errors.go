package s3

import (
	"context"
	"crypto/x509"
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/minio/minio-go/v7"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
)

// explain says in a sentence why a store can't be used, and what to do. Errors of this machine's own stay as they are.
func (b *Client) explain(err error) error {
	var answer minio.ErrorResponse
	var request *url.Error
	switch {
	case errors.As(err, new(*fault.Error)):
		return err
	case errors.As(err, &answer):
		return b.refused(answer)
	case err == nil || errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded):
		return err
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return unavailable(msg.New("The certificate of the S3 store at %s is signed by an unknown authority. Set "+
			"AWS_CA_BUNDLE to a file with the authority's certificate.", b.store))
	case errors.As(err, &request):
		return unavailable(msg.New("The S3 store at %s cannot be used: %s.", b.store,
			strings.TrimRight(request.Err.Error(), ".")))
	}
	return err
}

func (b *Client) refused(answer minio.ErrorResponse) error {
	switch answer.Code {
	case "NoSuchBucket":
		return unavailable(msg.New("The S3 store at %s has no bucket %s. Create it, or specify another "+
			"bucket.", b.store,
			b.name))
	case "NoSuchKey":
		return unavailable(msg.New("The S3 store at %s has no such object in the bucket %s.", b.store, b.name))
	case "InvalidAccessKeyId":
		return unavailable(msg.New("The S3 store at %s does not recognize the access key %s.", b.store, b.accessKey))
	case "SignatureDoesNotMatch":
		return unavailable(msg.New("The S3 store at %s rejected the secret key for the access key %s.",
			b.store, b.accessKey))
	case "AccessDenied":
		return unavailable(msg.New("The S3 store at %s denies the access key %s access to the bucket %s. Grant it "+
			"permission to list, read, write and delete objects.", b.store, b.accessKey, b.name))
	case "ExpiredToken", "InvalidToken":
		return unavailable(msg.New("The S3 store at %s rejects the session token. Renew the temporary credentials, "+
			"or unset AWS_SESSION_TOKEN if the access key is permanent.", b.store))
	case "RequestTimeTooSkewed":
		return unavailable(msg.New(
			"The S3 store at %s has a clock that differs from this machine's. Synchronize both with NTP.", b.store))
	case "QuotaExceeded", "XMinioAdminBucketQuotaExceeded", "XMinioStorageFull":
		return b.full()
	}
	if answer.StatusCode == http.StatusInsufficientStorage {
		return b.full()
	}
	return unavailable(msg.New("The S3 store at %s rejected a request: %s (%s).", b.store,
		strings.TrimRight(answer.Error(), "."), answer.Code))
}

func (b *Client) full() error {
	return fault.New(fault.NoRoom, msg.New("The S3 store at %s has no space left for the bucket %s. Free up space, "+
		"or raise the bucket's quota.", b.store, b.name))
}

// fault makes an error that people see, of a sentence whose first value is the store.
func unavailable(text msg.Text) error { return fault.New(fault.Unavailable, text) }
