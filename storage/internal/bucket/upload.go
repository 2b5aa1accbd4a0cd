package bucket

import (
	"context"
	"io"

	"gocloud.dev/blob"
)

// smallBlob is the size up to which an upload is collected before it begins. A client may allocate a
// whole part for any upload, which is too much for many small uploads at once. Small blobs never wait for the budget.
const smallBlob = 4 << 20

// A blobWriter writes one blob. Close makes the blob visible, or aborts the upload if the writer's context has ended.
type blobWriter = io.WriteCloser

// upload begins to write a blob when the blob is complete or has exceeded smallBlob.
type upload struct {
	open func(large bool) (blobWriter, error)
	head []byte
	// to is nil before the upload has begun and after close.
	to blobWriter
}

func (u *upload) begin(large bool) error {
	to, err := u.open(large)
	if err != nil {
		return err
	}
	_, err = to.Write(u.head)
	u.to, u.head = to, nil
	return err
}

func (u *upload) Write(p []byte) (int, error) {
	if u.to == nil {
		if len(u.head)+len(p) <= smallBlob {
			u.head = append(u.head, p...)
			return len(p), nil
		}
		if err := u.begin(true); err != nil {
			return 0, err
		}
	}
	return u.to.Write(p)
}

func (u *upload) close() error {
	to := u.to
	if to == nil {
		return nil
	}
	u.to = nil
	return to.Close()
}

func (b *Blobs) put(ctx context.Context, key string, write func(io.Writer) error, o *blob.WriterOptions) error {
	ctx, cancel := context.WithCancel(ctx)
	o.ContentType, o.DisableContentTypeDetection = ContentType, true
	u := &upload{open: func(large bool) (blobWriter, error) { return b.newWriter(ctx, key, o, large) }}
	defer func() {
		cancel()
		_ = u.close() // After a failure or a panic this aborts the upload, and its error only reports the cancellation.
	}()
	err := write(u)
	if err == nil {
		err = ctx.Err()
	}
	if err == nil && u.to == nil {
		o.BufferSize = len(u.head) + 1 // A blob that does not fill the buffer takes one request.
		err = u.begin(false)
	}
	if err == nil {
		err = u.close()
	}
	if err == nil {
		b.worked.Store(true)
	}
	return err
}

func (b *Blobs) newWriter(ctx context.Context, key string, o *blob.WriterOptions, large bool) (blobWriter, error) {
	switch {
	case !large, o.IfNotExist: // Conditional writes take leases and complete checkpoints, so they must not wait.
		return b.Bucket.NewWriter(ctx, key, o)
	case b.Multipart != nil && !b.mayBeEscaped(key):
		return newPartWriter(ctx, b.Multipart(key), b.budget.within(ctx)), nil
	}
	memory, err := b.budget.within(ctx).reserve(ctx, b.ClientParts)
	if err != nil {
		return nil, err
	}
	to, err := b.Bucket.NewWriter(ctx, key, o)
	if err != nil {
		memory.giveBack()
		return nil, err
	}
	return clientWriter{to, memory}, nil
}

// clientWriter is a client's own uploader, with the reservation for its buffers.
type clientWriter struct {
	to     blobWriter
	memory *reservation
}

func (w clientWriter) Write(p []byte) (int, error) {
	w.memory.resume()
	defer w.memory.pause(len(p))
	return w.to.Write(p)
}

func (w clientWriter) Close() error {
	w.memory.resume()
	defer w.memory.giveBack()
	return w.to.Close()
}
