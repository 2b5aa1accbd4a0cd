package command

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/weirstream/weir/internal/storage"
)

// patience is how long a request may take before somebody is told.
const patience = 10 * time.Second

// patient says when a request takes long: a server that takes connections and
// does not answer would leave weir silent.
type patient struct {
	storage.Blobs
	stderr io.Writer
}

var _ storage.Locator = patient{}

func (p patient) begin() (end func() bool) {
	return time.AfterFunc(patience, func() {
		fmt.Fprintf(p.stderr, "A request to %s takes more than %v; waiting for it. Ctrl-C ends this.\n", p.Blobs, patience)
	}).Stop
}

func (p patient) Endpoint() string {
	if placed, ok := p.Blobs.(storage.Locator); ok {
		return placed.Endpoint()
	}
	return ""
}

func (p patient) Put(ctx context.Context, name string, write func(io.Writer) error) error {
	defer p.begin()()
	return p.Blobs.Put(ctx, name, write)
}

func (p patient) PutIfAbsent(ctx context.Context, name string, data []byte) error {
	defer p.begin()()
	return p.Blobs.PutIfAbsent(ctx, name, data)
}

func (p patient) Get(ctx context.Context, name string) ([]byte, error) {
	defer p.begin()()
	return p.Blobs.Get(ctx, name)
}

func (p patient) GetRange(ctx context.Context, name string, off, n int64) ([]byte, error) {
	defer p.begin()()
	return p.Blobs.GetRange(ctx, name, off, n)
}

// List is patient until the first name comes: fn may take long, too.
func (p patient) List(ctx context.Context, prefix string, fn func(name string, size int64) error) error {
	end := p.begin()
	defer end()
	return p.Blobs.List(ctx, prefix, func(name string, size int64) error {
		end()
		return fn(name, size)
	})
}

func (p patient) Delete(ctx context.Context, name string) error {
	defer p.begin()()
	return p.Blobs.Delete(ctx, name)
}
