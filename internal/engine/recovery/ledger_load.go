package recovery

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"path"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/weirstream/weir/internal/base/concurrent"
	"github.com/weirstream/weir/internal/storage"
)

// ledgerTuning sets how a ledger is read. It does not affect what is read.
type ledgerTuning struct {
	// summaryEvery is the number of records after the summary at which a start
	// writes a new summary.
	summaryEvery int
}

var defaultTuning = ledgerTuning{summaryEvery: 8}

// window is how many records after a summary a start looks for. A start that writes
// no summary finds fewer than summaryEvery, and its attempt adds at most four, so
// the window reaches past the end unless the summary is out of date.
func (t ledgerTuning) window() int { return t.summaryEvery + 8 }

// load reads the ledger: its summary, if there is a usable one, and all later
// records. A gap is a fatal error, because the missing record may be a claim.
func (l *ledger) load(ctx context.Context) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.countLocked() == 0 {
		if complete, err := l.loadSummaryLocked(ctx); complete || err != nil {
			return err
		}
	}
	return l.loadListedLocked(ctx)
}

// loadAll is load without the summary, for a ledger that has not been read yet.
func (l *ledger) loadAll(ctx context.Context) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.loadListedLocked(ctx)
}

// expand replaces the summary, if one was loaded, with the records that it covers.
func (l *ledger) expand(ctx context.Context) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	covered := &ledger{blobs: l.blobs, dir: l.dir, tuning: l.tuning}
	if err := covered.readThroughLocked(ctx, l.base.Through); err != nil {
		return err
	}
	l.base = summary{}
	l.records = append(covered.records, l.records...)
	return nil
}

// loadSummaryLocked reads the summary and the window of records after it. complete
// is false if there is no usable summary or the ledger may continue after the window.
func (l *ledger) loadSummaryLocked(ctx context.Context) (complete bool, err error) {
	name := path.Join(l.dir, SummaryName)
	data, err := l.blobs.Get(ctx, name)
	if errors.Is(err, storage.ErrNotFound) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("read ledger summary %s in %s: %w", name, l.blobs, err)
	}
	s, err := parseSummary(data)
	if err != nil {
		l.ignoredSummary = err
		return false, nil //nolint:nilerr // the records hold everything that the summary does
	}
	end := s.Through + l.tuning.window()
	fetched, err := l.fetch(ctx, s.Through, end)
	if err != nil {
		return false, err
	}
	// The records may have been deleted, or replaced by an older or another ledger.
	if r, err := ParseRecord(fetched[s.Through]); err != nil || !reflect.DeepEqual(*r, s.lastRecord()) {
		l.ignoredSummary = fmt.Errorf("record %s is missing or differs from the summary's copy", l.name(s.Through))
		return false, nil //nolint:nilerr // reading all records reports what is wrong with them
	}
	l.base, l.newest = *s, s.lastRecord()
	last := slices.Max(sortedKeys(fetched))
	return last < end, l.addThroughLocked(ctx, last, fetched)
}

// loadListedLocked lists the ledger and reads the records that are not known yet.
func (l *ledger) loadListedLocked(ctx context.Context) error {
	last := 0
	err := l.blobs.List(ctx, l.dir+"/", func(name string, _ int64) error {
		base := strings.TrimPrefix(name, l.dir+"/")
		if n, err := strconv.Atoi(base); err == nil && IsRecord(base) {
			last = max(last, n)
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("list ledger %s in %s: %w", l.dir, l.blobs, err)
	}
	return l.readThroughLocked(ctx, last)
}

// readThroughLocked reads the records up to number last, which must all exist.
func (l *ledger) readThroughLocked(ctx context.Context, last int) error {
	const chunk = 1024
	for last-l.countLocked() > l.tuning.window() {
		end := min(l.countLocked()+chunk, last)
		fetched, err := l.fetch(ctx, l.countLocked()+1, end)
		if err != nil {
			return err
		}
		if err := l.addThroughLocked(ctx, end, fetched); err != nil {
			return err
		}
	}
	return l.addThroughLocked(ctx, last, nil)
}

// addThroughLocked adds the records up to number last. A record that fetched lacks
// is requested again before it counts as a gap: concurrent requests can miss a
// record that is being appended and find its successor.
func (l *ledger) addThroughLocked(ctx context.Context, last int, fetched map[int][]byte) error {
	for n := l.countLocked() + 1; n <= last; n++ {
		data, found := fetched[n]
		if !found {
			var err error
			if data, found, err = l.get(ctx, n); err != nil {
				return err
			}
		}
		if !found {
			return AsFatal(fmt.Errorf("ledger of %s: record %s is missing but later ones exist. %s",
				l.blobs, l.name(n), expiryHint))
		}
		if err := l.parseNextLocked(data); err != nil {
			return err
		}
	}
	return nil
}

// fetch requests the records from first to last concurrently and returns those that
// exist, by number.
func (l *ledger) fetch(ctx context.Context, first, last int) (map[int][]byte, error) {
	var numbers []int
	for n := first; n <= last; n++ {
		numbers = append(numbers, n)
	}
	var mu sync.Mutex
	fetched := map[int][]byte{}
	err := concurrent.Each(ctx, storage.Concurrency(l.blobs), numbers, func(ctx context.Context, n int) error {
		data, found, err := l.get(ctx, n)
		if found {
			mu.Lock()
			defer mu.Unlock()
			fetched[n] = data
		}
		return err
	})
	return fetched, err
}

// writeSummary replaces the stored summary if enough records have followed it. The
// last record read must be a claim, and snapshots are those in the job's directory.
func (l *ledger) writeSummary(ctx context.Context, snapshots []Ref) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.records) < l.tuning.summaryEvery {
		return nil
	}
	h := l.base.history(l.records, math.MaxInt64)
	data, err := summarize(slices.Concat(l.base.Records, l.records), l.countLocked(), h, snapshots).encode()
	if err != nil {
		return err
	}
	return l.blobs.Put(ctx, path.Join(l.dir, SummaryName), func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	})
}
