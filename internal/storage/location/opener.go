package location

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/storage/file"
)

// Opener opens storages by location, and opens each URL only once. It is safe for concurrent use.
type Opener struct {
	// WorldReadable is passed to the storages that implement storage.Permissions.
	// Set it before the first call of Open.
	WorldReadable bool

	schemes map[string]storage.Scheme

	mu sync.Mutex
	// params holds the URL parameters of each bucket, by scheme and host. They are the default for
	// other URLs in the bucket, because a snapshot path copied from a message has no parameters.
	params map[string]string
	opened map[string]storage.Blobs
}

// NewOpener returns an Opener for directories and for the given schemes. If two of them serve the
// same URL scheme, the last one wins.
func NewOpener(schemes ...storage.Scheme) *Opener {
	o := &Opener{schemes: map[string]storage.Scheme{}, params: map[string]string{}, opened: map[string]storage.Blobs{}}
	for _, s := range schemes {
		for _, name := range s.Schemes() {
			o.schemes[name] = s
		}
	}
	return o
}

// Check is like Normalize, but rejects a URL whose scheme is not registered. The first parameters
// that it sees for a bucket become the default for that bucket's URLs without parameters.
func (o *Opener) Check(where string) (string, error) {
	if !IsURL(where) {
		return Normalize(where)
	}
	u, err := parse(where)
	if err != nil {
		return "", err
	}
	if _, ok := o.schemes[u.Scheme]; !ok {
		return "", o.unknown(u.Scheme)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if u.RawQuery != "" && o.params[bucket(u)] == "" {
		o.params[bucket(u)] = u.RawQuery
	}
	return u.String(), nil
}

// Serves reports whether where is a directory or a URL with a registered scheme.
func (o *Opener) Serves(where string) bool {
	scheme, _, _ := strings.Cut(where, "://")
	return !IsURL(where) || o.schemes[strings.ToLower(scheme)] != nil
}

func bucket(u *url.URL) string { return u.Scheme + "://" + u.Host }

// packages maps URL schemes to Weir's packages below storage/.
var packages = map[string]string{"s3": "s3", "gs": "gcs", "azblob": "azure", "hdfs": "hdfs"}

// Known reports whether Weir has a storage for a scheme, linked in or not.
func Known(scheme string) bool { return packages[strings.ToLower(scheme)] != "" }

func (o *Opener) unknown(scheme string) error {
	if m, ok := packages[scheme]; ok {
		return fmt.Errorf("no storage for %s:// is linked in: pass runner.WithStorage(%s.Storage()) to runner.Main or runner.Run, from github.com/weirstream/weir/storage/%s; or use a directory", scheme, m, m)
	}
	known := slices.Sorted(maps.Keys(o.schemes))
	if len(known) == 0 {
		return fmt.Errorf("no storage for %s:// is linked in: use a directory, or pass a storage for that scheme to runner.WithStorage", scheme)
	}
	return fmt.Errorf("no storage for %s:// is linked in, only for %s:// and directories", scheme, strings.Join(known, "://, "))
}

// Open opens the storage at a directory or URL. It is closed by Close.
func (o *Opener) Open(ctx context.Context, where string) (storage.Blobs, error) {
	where, err := o.Check(where)
	if err != nil {
		return nil, err
	}
	if !IsURL(where) {
		return o.permit(file.New(where)), nil
	}
	u, err := parse(where)
	if err != nil {
		return nil, err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if u.RawQuery == "" {
		u.RawQuery = o.params[bucket(u)]
	}
	key := u.String()
	if b, ok := o.opened[key]; ok {
		return b, nil
	}
	b, err := o.schemes[u.Scheme].Open(ctx, u)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", forMessage(where), redact.Error(err))
	}
	o.opened[key] = o.permit(b)
	return b, nil
}

func (o *Opener) permit(b storage.Blobs) storage.Blobs {
	if p, ok := b.(storage.Permissions); ok {
		p.SetWorldReadable(o.WorldReadable)
	}
	return b
}

// Close closes all opened storages. The Opener remains usable.
func (o *Opener) Close() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	var errs []error
	for _, b := range o.opened {
		if c, ok := b.(io.Closer); ok {
			errs = append(errs, c.Close())
		}
	}
	clear(o.opened)
	return errors.Join(errs...)
}
