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
		return unavailable(msg.New("The S3 store at %s shows a certificate of an authority that is not known here. "+
			"Name a file with the authority's certificate in AWS_CA_BUNDLE.", b.store))
	case errors.As(err, &request):
		return unavailable(msg.New("The S3 store at %s can't be used: %s.", b.store,
			strings.TrimRight(request.Err.Error(), ".")))
	}
	return err
}

func (b *Client) refused(answer minio.ErrorResponse) error {
	switch answer.Code {
	case "NoSuchBucket":
		return unavailable(msg.New("The S3 store at %s has no bucket %s. Make it there, or name another one.", b.store,
			b.name))
	case "NoSuchKey":
		return unavailable(msg.New("The S3 store at %s has no such file in the bucket %s.", b.store, b.name))
	case "InvalidAccessKeyId":
		return unavailable(msg.New("The S3 store at %s doesn't know the access key %s.", b.store, b.accessKey))
	case "SignatureDoesNotMatch":
		return unavailable(msg.New("The S3 store at %s refuses the secret key that was given with the access key %s.",
			b.store, b.accessKey))
	case "AccessDenied":
		return unavailable(msg.New("The S3 store at %s doesn't allow the access key %s what is needed in the bucket "+
			"%s: to list, read, write and remove files.", b.store, b.accessKey, b.name))
	case "ExpiredToken", "InvalidToken":
		return unavailable(msg.New("The S3 store at %s rejects the session token. Renew the temporary credentials, "+
			"or unset AWS_SESSION_TOKEN if the access key is permanent.", b.store))
	case "RequestTimeTooSkewed":
		return unavailable(msg.New(
			"The S3 store at %s has another time than this machine. Keep the clocks of both in step.", b.store))
	case "QuotaExceeded", "XMinioAdminBucketQuotaExceeded", "XMinioStorageFull":
		return b.full()
	}
	if answer.StatusCode == http.StatusInsufficientStorage {
		return b.full()
	}
	return unavailable(msg.New("The S3 store at %s has refused a request: %s (%s).", b.store,
		strings.TrimRight(answer.Error(), "."), answer.Code))
}

func (b *Client) full() error {
	return unavailable(msg.New(
		"The S3 store at %s has no room left for the bucket %s. Make room there, or raise its quota.", b.store, b.name))
}

// fault makes an error that people see, of a sentence whose first value is the store.
func unavailable(text msg.Text) error { return fault.New(fault.Unavailable, text) }
