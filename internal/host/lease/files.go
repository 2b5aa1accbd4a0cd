package lease

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/storage"
)

const (
	// dirName is the directory of the lease in the job's directory.
	dirName    = "lease"
	termDigits = 10

	// The name of a file is the number of its term and one of these suffixes.
	termFile    = ""
	watchedFile = "-watched"
	renewalFile = "-renewal"
	trialFile   = "-trial-"
)

// files reads and writes the directory of one lease.
type files struct {
	blobs storage.Blobs
	dir   string
}

// within returns the same files with a deadline for each request.
func (f files) within(limit time.Duration) files {
	return files{limited{Blobs: f.blobs, limit: limit}, f.dir}
}

func (f files) name(term int64, suffix string) string {
	return path.Join(f.dir, fmt.Sprintf("%0*d%s", termDigits, term, suffix))
}

// parseName is the inverse of name. ok is false for a file that does not belong to the lease.
func (f files) parseName(name string) (term int64, suffix string, ok bool) {
	base := strings.TrimPrefix(name, f.dir+"/")
	if len(base) < termDigits {
		return 0, "", false
	}
	n, err := strconv.ParseUint(base[:termDigits], 10, 63)
	return int64(n), base[termDigits:], err == nil
}

// list returns the highest term, or 0 if there is none, and the files of lower terms.
func (f files) list(ctx context.Context) (highest int64, older []string, err error) {
	var names []string
	err = f.blobs.List(ctx, f.dir+"/", func(name string, _ int64) error {
		if term, suffix, ok := f.parseName(name); ok && suffix == termFile {
			highest = max(highest, term)
		}
		names = append(names, name)
		return nil
	})
	for _, name := range names {
		if term, _, ok := f.parseName(name); ok && term < highest {
			older = append(older, name)
		}
	}
	return highest, older, err
}

// get returns the content of a file. A missing file is not an error.
func (f files) get(ctx context.Context, term int64, suffix string) (data []byte, found bool, err error) {
	data, err = f.blobs.Get(ctx, f.name(term, suffix))
	if errors.Is(err, storage.ErrNotFound) {
		return nil, false, nil
	}
	return data, err == nil, err
}

func (f files) put(ctx context.Context, term int64, suffix string, r record) error {
	return f.blobs.Put(ctx, f.name(term, suffix), func(w io.Writer) error {
		_, err := w.Write(r.encode())
		return err
	})
}

// create writes a file unless it exists, and reports whether it has written the file.
func (f files) create(ctx context.Context, term int64, suffix string, r record) (bool, error) {
	err := f.blobs.PutIfAbsent(ctx, f.name(term, suffix), r.encode())
	if errors.Is(err, storage.ErrExists) {
		return false, nil
	}
	return err == nil, err
}
