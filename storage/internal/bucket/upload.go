package bucket

import (
	"context"
	"io"

	"gocloud.dev/blob"
)

// smallBlob is the size up to which an upload is collected before it begins. A client may allocate a
// whole part for any upload, which is too much for many small uploads at once.
const smallBlob = 4 << 20

// upload begins to write a blob when the blob is complete or has exceeded smallBlob.
type upload struct {
	open func() (*blob.Writer, error)
	head []byte
	// to is nil until the upload has begun.
	to *blob.Writer
}

func (u *upload) begin() (err error) {
	if u.to, err = u.open(); err == nil {
		_, err = u.to.Write(u.head)
		u.head = nil
	}
	return err
}

func (u *upload) Write(p []byte) (int, error) {
	if u.to == nil {
		if len(u.head)+len(p) <= smallBlob {
			u.head = append(u.head, p...)
			return len(p), nil
		}
		if err := u.begin(); err != nil {
			return 0, err
		}
	}
	return u.to.Write(p)
}

func (b *Blobs) put(ctx context.Context, key string, write func(io.Writer) error, o *blob.WriterOptions) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	o.ContentType, o.DisableContentTypeDetection = contentType, true
	u := &upload{open: func() (*blob.Writer, error) { return b.Bucket.NewWriter(ctx, key, o) }}
	err := write(u)
	if err == nil {
		err = ctx.Err()
	}
	if err == nil && u.to == nil {
		o.BufferSize = len(u.head) + 1 // A blob that does not fill the buffer takes one request.
		err = u.begin()
	}
	if err != nil {
		cancel()
		if u.to != nil {
			_ = u.to.Close() // Close aborts the upload, and its error only reports the cancellation.
		}
		return err
	}
	if err = u.to.Close(); err == nil {
		b.worked.Store(true)
	}
	return err
}
