package recovery

import (
	"context"
	"errors"
	"fmt"
	"math"
	"path"
	"strconv"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/base/concurrent"
	"github.com/weirstream/weir/internal/base/killpoint"
	"github.com/weirstream/weir/internal/storage"
)

// ErrFenced means that a newer attempt has claimed the job. The fenced attempt must not complete,
// commit or delete anything.
var ErrFenced = errors.New("fenced: the job was started again elsewhere")

// recordDigits is the width of a record's number in its name, so that names
// sort like numbers.
const recordDigits = 10

// LedgerName is the name of the ledger's directory inside a job's directory.
const LedgerName = "ledger"

// IsRecord reports whether name is the file name of a ledger record.
func IsRecord(name string) bool {
	_, err := strconv.ParseUint(name, 10, 64)
	return err == nil && len(name) == recordDigits
}

// ledger is one attempt's view of the log of records. Its methods may be
// called from any goroutine.
type ledger struct {
	blobs   storage.Blobs
	dir     string
	tuning  ledgerTuning
	without Rules
	// now returns the time in ms since the epoch.
	now func() int64

	mu      sync.Mutex
	base    summary  // covers the first records; zero if they were read themselves
	records []Record // the records after base, without gaps
	newest  Record   // the newest claim
	// anchor is the newest record that is known to belong to this ledger. Later ones may belong to a ledger that
	// has replaced it: an attempt that knows 2 records would take record 3 of the new ledger for its own.
	anchor numberedRecord
	// ignoredSummary is why load did not use the stored summary, nil if it did or
	// if there is none.
	ignoredSummary error
}

func newLedger(blobs storage.Blobs, job string) *ledger {
	now := func() int64 { return time.Now().UnixMilli() }
	return &ledger{blobs: blobs, dir: path.Join(job, LedgerName), tuning: defaultTuning, now: now}
}

func (l *ledger) name(number int) string {
	return path.Join(l.dir, fmt.Sprintf("%0*d", recordDigits, number))
}

// countLocked returns the number of the last known record.
func (l *ledger) countLocked() int { return l.base.Through + len(l.records) }

// get returns the bytes of a record, if the record exists.
func (l *ledger) get(ctx context.Context, number int) (data []byte, found bool, err error) {
	data, err = l.blobs.Get(ctx, l.name(number))
	if errors.Is(err, storage.ErrNotFound) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, fmt.Errorf("read ledger record %s in %s: %w", l.name(number), l.blobs, err)
	}
	return data, true, nil
}

// parseNextLocked adds the record that follows the known ones.
func (l *ledger) parseNextLocked(data []byte) error {
	r, err := ParseRecord(data)
	if err != nil {
		return l.unreadable(l.name(l.countLocked()+1), err)
	}
	l.addLocked(*r)
	return nil
}

// unreadable returns the error for a corrupt record. It is fatal, because records never change.
func (l *ledger) unreadable(name string, err error) error {
	return AsFatal(fmt.Errorf("ledger record %s in %s cannot be used: %w", name, l.blobs, err))
}

func (l *ledger) addLocked(r Record) {
	l.records = append(l.records, r)
	if r.Kind == ClaimRecord {
		l.newest = r
	}
}

// readToEndLocked reads the records that were appended after the known ones.
func (l *ledger) readToEndLocked(ctx context.Context) error {
	for {
		data, found, err := l.get(ctx, l.countLocked()+1)
		if err != nil || !found {
			return err
		}
		if err := l.parseNextLocked(data); err != nil {
			return err
		}
	}
}

// claim appends the claim of a new attempt. fill builds the record, including its attempt number,
// from the current history, or returns an error. It is called again if another process appends a
// record first.
func (l *ledger) claim(ctx context.Context, fill func(h *history) (Record, error)) (Record, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ensureAnchorLocked()
	for {
		if err := l.readToEndLocked(ctx); err != nil {
			return Record{}, err
		}
		r, err := fill(l.base.history(l.records, math.MaxInt64))
		if err != nil {
			return Record{}, err
		}
		if taken, err := l.putLocked(ctx, r); err != nil || !taken {
			return r, err
		}
	}
}

// append appends a record of an attempt, or returns ErrFenced if the ledger has a newer claim.
// The check and the write need not be atomic: a claim between them takes the record's number, and the check is
// repeated. No record can therefore follow a newer claim.
func (l *ledger) append(ctx context.Context, r Record) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for {
		err := l.stillNewestLocked(ctx, r.Attempt)
		ignoresFence := fenced(err) && l.without.off(FenceRecords)
		if err != nil && !ignoresFence {
			return err
		}
		if taken, err := l.putLocked(ctx, r); err != nil || !taken {
			return err
		}
	}
}

// putLocked puts a record at the next number, or reports that it is taken.
func (l *ledger) putLocked(ctx context.Context, r Record) (taken bool, err error) {
	data, err := r.encode()
	if err != nil {
		return false, err
	}
	name := l.name(l.countLocked() + 1)
	killpoint.ReachKind("ledger.append", string(r.Kind))
	err = l.blobs.PutIfAbsent(ctx, name, data)
	if errors.Is(err, storage.ErrExists) {
		return true, nil
	}
	if err != nil {
		return false, fmt.Errorf("write ledger record %s (%s) in %s: %w", name, r.Kind, l.blobs, err)
	}
	killpoint.ReachKind("ledger.appended", string(r.Kind))
	l.addLocked(r)
	return false, nil
}

// stillNewest returns ErrFenced if the ledger has a claim newer than attempt, and another error if
// the ledger was deleted or replaced.
func (l *ledger) stillNewest(ctx context.Context, attempt int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.stillNewestLocked(ctx, attempt)
}

func (l *ledger) stillNewestLocked(ctx context.Context, attempt int64) error {
	l.ensureAnchorLocked()
	began, known := l.now(), l.countLocked()
	var replaced error
	checkAnchor := func(ctx context.Context) error {
		replaced = l.checkAnchor(ctx, l.anchor)
		return nil // A newer claim takes precedence.
	}
	if err := concurrent.All(ctx, storage.Concurrency(l.blobs), checkAnchor, l.readToEndLocked); err != nil {
		return err
	}
	if c := l.newest; c.Attempt > attempt {
		return fencedBy(c, attempt)
	}
	paused := l.now()-began > maxOverlap && !l.without.off(ConfirmAfterPause)
	if l.without.off(ConfirmKnownRecord) {
		l.anchor = l.lastLocked()
	}
	// The new records may belong to a ledger that has replaced this one since the anchor was read.
	hasNewRecords := l.countLocked() > known
	if paused || hasNewRecords {
		replaced = l.checkAnchor(ctx, l.anchor)
	}
	if replaced != nil {
		return replaced
	}
	l.anchor = l.lastLocked()
	return nil
}

// maxOverlap is the time in ms within which the two reads of stillNewest count as simultaneous. A process that pauses
// between them could find its anchor first, and then miss a newer claim because the ledger was lost meanwhile. An
// object storage answers in about 50 ms, so the third read that excludes this is rare.
const maxOverlap = 250

// numberedRecord is a record with its number, which is 0 if there is no record.
type numberedRecord struct {
	Record
	number int
}

// lastLocked returns the last known record.
func (l *ledger) lastLocked() numberedRecord {
	if n := len(l.records); n > 0 {
		return numberedRecord{l.records[n-1], l.countLocked()}
	}
	return numberedRecord{l.newest, l.countLocked()} // a summary ends with a claim
}

// ensureAnchorLocked makes the last known record the anchor, unless there is one.
func (l *ledger) ensureAnchorLocked() {
	if l.anchor.number == 0 {
		l.anchor = l.lastLocked()
	}
}

// checkAnchor checks that a record still exists unchanged. If the directory was deleted, or another volume
// was mounted in its place, newer claims would go unnoticed.
func (l *ledger) checkAnchor(ctx context.Context, known numberedRecord) error {
	if known.number == 0 {
		return nil
	}
	data, found, err := l.get(ctx, known.number)
	if err != nil {
		return err
	}
	name := l.name(known.number)
	if !found {
		return WithSuffix(fmt.Errorf("ledger record %s in %s is gone: %w", name, l.blobs, ErrLedgerGone),
			fmt.Sprintf(". %s. Put the ledger back; or %s", expiryHint, l.replaceChoice()))
	}
	r, err := ParseRecord(data)
	if err != nil {
		return l.unreadable(name, err)
	}
	if r.Kind != known.Kind || r.Attempt != known.Attempt || r.Time != known.Time || r.Lineage != known.Lineage {
		return fmt.Errorf("ledger record %s in %s has changed: %w", name, l.blobs, ErrLedgerGone)
	}
	return nil
}

// ErrLedgerGone means that the ledger disappeared while the job was running.
var ErrLedgerGone = errors.New("the job's directory was deleted or replaced while the job was running")

func fencedBy(c Record, attempt int64) error {
	return fenceError{fmt.Errorf("%w (attempt %d by pid %d on host %s; this is attempt %d)", ErrFenced, c.Attempt, c.PID, c.Host, attempt), c.Process}
}

// history returns the history of the records that were read so far.
func (l *ledger) history() *history { return l.before(math.MaxInt64) }

// before returns the history of the attempts before the given attempt.
func (l *ledger) before(attempt int64) *history {
	l.mu.Lock()
	defer l.mu.Unlock()
	h := l.base.history(l.records, attempt)
	h.without = l.without
	return h
}
