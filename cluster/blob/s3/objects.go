package s3

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"sync"
	"time"

	"github.com/minio/minio-go/v7"

	"kiosc/cluster/blob"
)

const (
	// streamPart is the size of the first parts of a streamed upload. Parts are buffered for checksums and retries.
	streamPart = 8 << 20
	// partsPerSize parts are sent before the part size doubles, so that maxParts parts hold about 1 TB.
	partsPerSize = 1700
)

var partBuffers = sync.Pool{New: func() any { return new([streamPart]byte) }}

// Objects is a bucket as a blob.Store.
type Objects struct {
	bucket *Client
	core   minio.Core
}

// Objects returns the bucket as a blob.Store.
func (b *Client) Objects() Objects { return Objects{b, minio.Core{Client: b.client}} }

// Put implements blob.Store. It holds one part in memory.
func (o Objects) Put(ctx context.Context, key string, r io.Reader, size int64) error {
	if err := blob.CheckKey(key); err != nil {
		return err
	}
	var buffer []byte
	if size >= 0 && size < streamPart/8 {
		buffer = make([]byte, size+1)
	} else {
		pooled := partBuffers.Get().(*[streamPart]byte)
		defer partBuffers.Put(pooled)
		buffer = pooled[:]
	}
	r = blob.Exactly(r, size)
	n, err := blob.Fill(r, buffer)
	if err == nil {
		return o.putParts(ctx, o.bucket.prefix+key, buffer, r)
	} else if err != io.EOF {
		return err
	}
	_, err = o.core.PutObject(ctx, o.bucket.name, o.bucket.prefix+key, bytes.NewReader(buffer[:n]), int64(n),
		checksum(buffer[:n]), "", minio.PutObjectOptions{DisableContentSha256: true})
	return o.bucket.explain(err)
}

// putParts uploads an object that starts with the full buffer and continues in r.
func (o Objects) putParts(ctx context.Context, name string, buffer []byte, r io.Reader) (err error) {
	id, err := o.core.NewMultipartUpload(ctx, o.bucket.name, name, minio.PutObjectOptions{})
	if err != nil {
		return o.bucket.explain(err)
	}
	defer func() {
		if err != nil {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), dialTimeout)
			defer cancel()
			o.core.AbortMultipartUpload(ctx, o.bucket.name, name, id) // or else by RemoveAbandoned
		}
	}()
	var parts []minio.CompletePart
	for n, last := len(buffer), false; n > 0; {
		part, err := o.core.PutObjectPart(ctx, o.bucket.name, name, id, len(parts)+1, bytes.NewReader(buffer[:n]),
			int64(n), minio.PutObjectPartOptions{Md5Base64: checksum(buffer[:n]), DisableContentSha256: true})
		if err != nil {
			return o.bucket.explain(err)
		}
		parts = append(parts, minio.CompletePart{PartNumber: len(parts) + 1, ETag: part.ETag})
		if last {
			break
		}
		if len(parts)%partsPerSize == 0 {
			buffer = make([]byte, 2*len(buffer))
		}
		n, err = blob.Fill(r, buffer)
		if last = err == io.EOF; err != nil && !last {
			return err
		}
	}
	_, err = o.core.CompleteMultipartUpload(ctx, o.bucket.name, name, id, parts, minio.PutObjectOptions{})
	return o.bucket.explain(err)
}

func checksum(data []byte) string {
	sum := md5.Sum(data)
	return base64.StdEncoding.EncodeToString(sum[:])
}

// Get implements blob.Store.
func (o Objects) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	if offset < 0 || length < -1 {
		return nil, fmt.Errorf("reading %s: invalid range: %w", key, fs.ErrInvalid)
	}
	if err := blob.CheckKey(key); err != nil {
		return nil, err
	}
	var options minio.GetObjectOptions
	switch {
	case length == 0: // HTTP has no empty range
		_, err := o.Stat(ctx, key)
		return io.NopCloser(strings.NewReader("")), err
	case length > 0:
		options.Set("Range", fmt.Sprintf("bytes=%d-%d", offset, offset+length-1))
	case offset > 0:
		options.Set("Range", fmt.Sprintf("bytes=%d-", offset))
	}
	body, _, _, err := o.core.GetObject(ctx, o.bucket.name, o.bucket.prefix+key, options)
	if minio.ToErrorResponse(err).Code == "InvalidRange" {
		return io.NopCloser(strings.NewReader("")), nil
	}
	return body, o.explain(key, err)
}

// Stat implements blob.Store.
func (o Objects) Stat(ctx context.Context, key string) (blob.Info, error) {
	if err := blob.CheckKey(key); err != nil {
		return blob.Info{}, err
	}
	info, err := o.core.StatObject(ctx, o.bucket.name, o.bucket.prefix+key, minio.StatObjectOptions{})
	return blob.Info{Key: key, Size: info.Size, Modified: info.LastModified}, o.explain(key, err)
}

// List implements blob.Store.
func (o Objects) List(ctx context.Context, prefix string, f func(blob.Info) error) error {
	if err := blob.CheckPrefix(prefix); err != nil {
		return err
	}
	options := minio.ListObjectsOptions{Prefix: o.bucket.prefix + prefix, Recursive: true}
	for object := range o.bucket.client.ListObjectsIter(ctx, o.bucket.name, options) {
		if object.Err != nil {
			return o.bucket.explain(object.Err)
		}
		key := strings.TrimPrefix(object.Key, o.bucket.prefix)
		if blob.CheckKey(key) != nil { // a folder
			continue
		}
		if err := f(blob.Info{Key: key, Size: object.Size, Modified: object.LastModified}); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// Delete implements blob.Store.
func (o Objects) Delete(ctx context.Context, key string) error {
	if err := blob.CheckKey(key); err != nil {
		return err
	}
	return o.bucket.Remove(ctx, key)
}

// RemoveAbandoned aborts the multipart uploads below a prefix that were started before a time.
func (o Objects) RemoveAbandoned(ctx context.Context, prefix string, before time.Time) (err error) {
	for upload := range o.bucket.client.ListIncompleteUploads(ctx, o.bucket.name, o.bucket.prefix+prefix, true) {
		if upload.Err != nil {
			err = upload.Err
		} else if !upload.Initiated.IsZero() && upload.Initiated.Before(before) {
			err = errors.Join(err, o.core.AbortMultipartUpload(ctx, o.bucket.name, upload.Key, upload.UploadID))
		}
	}
	return o.bucket.explain(err)
}

func (o Objects) explain(key string, err error) error {
	if minio.ToErrorResponse(err).Code == "NoSuchKey" {
		return &fs.PathError{Op: "open", Path: key, Err: fs.ErrNotExist}
	}
	return o.bucket.explain(err)
}
