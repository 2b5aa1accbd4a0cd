package file

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"math"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/base/health"
)

const readsFirstListing = "but a bounded source reads only the files of its first start; to read the present files, " +
	"start with --fresh or with another checkpoint directory; to keep the state, add file.Watch and file.RereadChanged, " +
	"which read all files again"

// firstListing describes the input of a bounded source, so that a restored source can warn if it is given other input.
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
	l := firstListing{paths: strings.Join(paths, ", ")}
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

// comparePaths warns if a restored bounded source has other targets than at its first start. It needs no listing, which a
// job that is almost finished might not await.
func (e *enumerator) comparePaths() {
	first, now := e.seen.first.paths, newFirstListing(e.config, nil).paths
	if first != "" && first != now {
		e.warnOfOtherInput("the paths have changed from " + first + " to " + now)
	}
}

// listForComparison returns a listing, or nil if it fails. A source that has nothing left to assign needs no listing, so a
// mount that hangs must not hold up the job's end. The listing therefore has its own goroutine and connection, which
// outlive ctx if the storage ignores ctx.
func (c *sourceConfig) listForComparison(ctx context.Context) (any, error) {
	result := make(chan any, 1)
	go func() {
		defer close(result)
		defer func() { _ = recover() }() // A panic is one more way for the listing to fail.
		s, release := c.connect()
		defer func() { _ = release() }()
		if found, err := c.list(ctx, s); err == nil {
			result <- listing{files: found}
		}
	}()
	select {
	case l := <-result:
		return l, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// relistedAtEnd handles the result of listForComparison.
func (e *enumerator) relistedAtEnd(result any, _ error) error {
	if l, ok := result.(listing); ok {
		e.compareFiles(l)
	}
	return nil
}

// compareFiles warns if the same targets have other files than at the first start.
func (e *enumerator) compareFiles(l listing) {
	if now := newFirstListing(e.config, l.files); now.paths == e.seen.first.paths && now != e.seen.first {
		e.warnOfOtherInput("files of " + now.paths + " were added, modified or removed")
	}
}

func (e *enumerator) warnOfOtherInput(change string) {
	if health.FirstTime(e.ctx.Context(), change) {
		e.ctx.Logger().Warn("file source: " + change + ", " + readsFirstListing)
	}
}
