//go:build e2e

package blob_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/blob/s3"
	"kiosc/deploy/testbed"
)

func TestS3_Conforms(t *testing.T) {
	bucket, err := s3.New("s3://kiosc/store", testbed.StartS3(t, "127.0.0.1", "kiosc").Config())
	require.NoError(t, err)
	conform(t, bucket.Objects())
	require.NoError(t, bucket.Objects().RemoveAbandoned(t.Context(), "a/", time.Now()))
}
