package file

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/health"
)

const readsFirstListing = "but a bounded source reads only the files of its first start; to read the present files, " +
	"start with --fresh or with another checkpoint directory; to keep the state, add file.Watch and file.RereadChanged, " +
	"which read all files again"

// firstListing describes the input of a bounded source, so that a restored source can detect other input.
type firstListing struct {
	// paths holds the targets of the source. It is empty if the restored state has no first listing.
	paths string
	// digest is the sum of the digests of the files modulo 2^63, so that a corrected file can be exchanged in it.
	digest int64
}

func newFirstListing(c *sourceConfig, files []Info) firstListing {
	paths := make([]string, len(c.targets))
	for i, t := range c.targets {
		paths[i] = t.where
	}
	slices.Sort(paths)
	l := firstListing{paths: strings.Join(paths, pathSeparator)}
	for _, f := range files {
		l.add(digestOf(f))
	}
	return l
}

func (l *firstListing) add(digest int64) { l.digest = (l.digest + digest) & math.MaxInt64 }

// exchange records that the source reads another version of a file.
func (l *firstListing) exchange(old, now Info) { l.add(digestOf(now) - digestOf(old)) }

func digestOf(f Info) int64 {
	sum := sha256.Sum256(appendInfo(nil, f))
	return int64(binary.LittleEndian.Uint64(sum[:]) & math.MaxInt64)
}

// otherPaths describes how the targets of c differ from those of the first start, or returns "".
func (l firstListing) otherPaths(c *sourceConfig) string {
	now := newFirstListing(c, nil).paths
	if l.paths == "" || c.resolvePaths(l.paths) == c.resolvePaths(now) {
		return ""
	}
	return "the paths have changed from " + l.paths + " to " + now
}

// pathSeparator joins the targets in firstListing.paths.
const pathSeparator = ", "

// resolvePaths returns one spelling for all the spellings of a list of targets, such as in, in/ and /data/in.
func (c *sourceConfig) resolvePaths(list string) string {
	paths := strings.Split(list, pathSeparator)
	_, isLocal := c.storage.(local)
	for i, where := range paths {
		paths[i] = strings.TrimSuffix(where, "/")
		// Without a working directory, a relative path has no other spelling.
		if absolute, err := filepath.Abs(where); isLocal && err == nil {
			paths[i] = absolute
		}
	}
	slices.Sort(paths)
	return strings.Join(paths, pathSeparator)
}

// spelledAs returns c with the targets as the first start has spelled them, because the digest covers the paths of
// the files. otherPaths must have found no change.
func (c *sourceConfig) spelledAs(l firstListing) (*sourceConfig, error) {
	if newFirstListing(c, nil).paths == l.paths {
		return c, nil
	}
	spelled := *c
	spelled.targets = nil
	for where := range strings.SplitSeq(l.paths, pathSeparator) {
		t, err := newTarget(where)
		if err != nil {
			return nil, err
		}
		spelled.targets = append(spelled.targets, t)
	}
	return &spelled, nil
}

// otherFiles describes how the files of the same targets differ from those of the first start, or returns "".
func (l firstListing) otherFiles(c *sourceConfig, files []Info) string {
	if now := newFirstListing(c, files); now.paths == l.paths && now != l {
		return "files of " + now.paths + " were added, modified or removed"
	}
	return ""
}

// checkPaths refuses a restored bounded source that has other targets than at its first start.
func (e *enumerator) checkPaths() error {
	if change := e.seen.first.otherPaths(e.config); change != "" && e.config.every <= 0 {
		return invalid("file source: " + change + ", " + readsFirstListing)
	}
	return nil
}

// listDetached returns a listing that ends with ctx. A source that has nothing left to assign needs no listing, so a
// mount that hangs must not hold up the job's end. The listing therefore has its own goroutine and connection, which
// outlive ctx if the storage ignores ctx.
func (c *sourceConfig) listDetached(ctx context.Context) ([]Info, error) {
	var found []Info
	done := make(chan error, 1)
	go func() {
		defer func() {
			if p := recover(); p != nil {
				done <- fmt.Errorf("file source: the listing has panicked: %v", p)
			}
		}()
		done <- c.listOnOwnConnection(ctx, &found)
	}()
	select {
	case err := <-done:
		return found, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (c *sourceConfig) listOnOwnConnection(ctx context.Context, found *[]Info) (err error) {
	s, release := c.connect()
	defer func() { _ = release() }()
	*found, err = c.list(ctx, s)
	return err
}

// listForComparison returns a listing, or nil if it fails.
func (c *sourceConfig) listForComparison(ctx context.Context) (any, error) {
	if found, err := c.listDetached(ctx); err == nil {
		return listing{files: found}, nil
	}
	return nil, ctx.Err()
}

// relistedAtEnd handles the result of listForComparison.
func (e *enumerator) relistedAtEnd(result any, _ error) error {
	if l, ok := result.(listing); ok {
		e.compareFiles(l)
	}
	return nil
}

// compareFiles warns if the same targets have other files than at the first start. It must not refuse, because a job that
// was interrupted could then never finish in a directory that still receives files.
func (e *enumerator) compareFiles(l listing) {
	change := e.seen.first.otherFiles(e.config, l.files)
	if change != "" && health.FirstTime(e.ctx.Context(), change) {
		e.ctx.Logger().Warn("file source: " + change + ", " + readsFirstListing)
	}
}
