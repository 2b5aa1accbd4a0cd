package command

import (
	"bytes"
	"context"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/mem"
	"github.com/weirstream/weir/internal/testutil/storagetest"
)

// A slow request prints one warning, and a fast request prints none.
func TestSlowRequestWarning(t *testing.T) {
	requests := map[storagetest.Op]func(context.Context, storage.Blobs) error{
		storagetest.Put: func(ctx context.Context, b storage.Blobs) error {
			return b.Put(ctx, "a", func(io.Writer) error { return nil })
		},
		storagetest.PutIfAbsent: func(ctx context.Context, b storage.Blobs) error { return b.PutIfAbsent(ctx, "b", nil) },
		storagetest.Get:         func(ctx context.Context, b storage.Blobs) error { _, err := b.Get(ctx, "x"); return err },
		storagetest.GetRange:    func(ctx context.Context, b storage.Blobs) error { _, err := b.GetRange(ctx, "x", 0, 1); return err },
		storagetest.List: func(ctx context.Context, b storage.Blobs) error {
			return b.List(ctx, "", func(string, int64) error {
				time.Sleep(time.Minute) //nolint:forbidigo // the virtual clock moves
				return nil
			})
		},
		storagetest.Delete: func(ctx context.Context, b storage.Blobs) error { return b.Delete(ctx, "x") },
	}
	for op, request := range requests {
		for after, want := range map[time.Duration]int{slowThreshold - 1: 0, slowThreshold + 1: 1} {
			synctest.Test(t, func(t *testing.T) {
				blobs := storagetest.NewFaulty(mem.New())
				if err := blobs.PutIfAbsent(t.Context(), "x", []byte("x")); err != nil {
					t.Fatal(err)
				}
				answer := make(chan struct{})
				time.AfterFunc(after, func() { close(answer) })
				blobs.Script(storagetest.Fault{Op: op, Wait: answer})
				var said bytes.Buffer
				if err := request(t.Context(), slowRequestWarner{blobs, &said}); err != nil {
					t.Fatal(err)
				}
				if told := strings.Count(said.String(), "is taking more than 10s"); told != want {
					t.Errorf("%s after %v: %d warnings: %q", op, after, told, said.String())
				}
			})
		}
	}
}
