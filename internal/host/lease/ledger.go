package lease

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"strconv"

	"github.com/weirstream/weir/internal/engine/recovery"
	"github.com/weirstream/weir/internal/storage"
)

// ledgerTail follows the end of a job's ledger to learn which process has claimed the job last. It
// skips a record that it cannot parse, because recovery reports that record.
type ledgerTail struct {
	blobs storage.Blobs
	dir   string

	loaded bool
	// last is the number of the last record that was read.
	last int
	// claim is the newest claim. Its Attempt is 0 if there is none.
	claim recovery.Record
	// stopped is true if the attempt of claim has recorded its end.
	stopped bool
}

func newLedgerTail(blobs storage.Blobs, job string) *ledgerTail {
	return &ledgerTail{blobs: blobs, dir: path.Join(job, recovery.LedgerName)}
}

// read returns the record with a number, and whether it exists.
func (t *ledgerTail) read(ctx context.Context, number int) (r recovery.Record, found bool, err error) {
	data, err := t.blobs.Get(ctx, path.Join(t.dir, fmt.Sprintf("%010d", number)))
	if errors.Is(err, storage.ErrNotFound) {
		return r, false, nil
	}
	if err != nil {
		return r, false, err
	}
	if json.NewDecoder(bytes.NewReader(data)).Decode(&r) != nil {
		r = recovery.Record{}
	}
	return r, true, nil
}

// seek moves to just before the newest claim, without reading the earlier records.
func (t *ledgerTail) seek(ctx context.Context) error {
	number := 0
	err := t.blobs.List(ctx, t.dir+"/", func(name string, _ int64) error {
		if n, err := strconv.Atoi(path.Base(name)); err == nil && recovery.IsRecord(path.Base(name)) {
			number = max(number, n)
		}
		return nil
	})
	if err != nil {
		return err
	}
	for ; number > 1; number-- {
		r, found, err := t.read(ctx, number)
		if err != nil {
			return err
		}
		if !found || r.Kind == recovery.ClaimRecord {
			break
		}
	}
	t.last, t.loaded = max(number-1, 0), true
	return nil
}

// advance reads the records that were appended since the last call.
func (t *ledgerTail) advance(ctx context.Context) error {
	if !t.loaded {
		if err := t.seek(ctx); err != nil {
			return err
		}
	}
	for {
		r, found, err := t.read(ctx, t.last+1)
		if !found {
			return err
		}
		t.last++
		switch {
		case r.Kind == recovery.ClaimRecord:
			t.claim, t.stopped = r, false
		case r.Kind == recovery.StoppedRecord && r.Attempt == t.claim.Attempt:
			t.stopped = true
		}
	}
}
