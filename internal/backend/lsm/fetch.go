package lsm

import (
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

const (
	// readers is how many read for a batch at once: one alone waits for the disk
	// most of the time, and that has more to give.
	readers = 16
	// readerKeys is how many keys are worth a reader.
	readerKeys = 6
	// slowRead is the time per key from which on reading waits for the disk: one that finds
	// the block in memory takes a few microseconds, and is best left alone.
	slowRead = 20 * time.Microsecond
	// readerBytes bounds the rows that a reader keeps for the stage.
	readerBytes = 128 << 10
)

// Fetch implements heap.Tier.
func (t *Tier) Fetch(keys [][]byte, found func(i int, row []byte) error) error {
	if err := t.health.err(); err != nil {
		return err
	}
	hits, size := 0, 0
	count := func(i int, row []byte) error { hits, size = hits+1, size+len(row); return found(i, row) }
	n := 1
	if t.waits {
		n = max(min(len(keys)/readerKeys, readers), 1)
	}
	err := t.fetchTogether(keys, n, count)
	t.filters.fetched(len(keys), hits, t.read.Swap(0)-int64(size))
	return err
}

// fetch reads the keys from the first on. One iterator serves all: it looks up
// the tables of a level once, and not for each key.
func (t *Tier) fetch(keys [][]byte, first int, found func(i int, row []byte) error) (err error) {
	it, err := t.db.NewIter(&pebble.IterOptions{UseL6Filters: t.filters.wanted()})
	if err != nil {
		return err
	}
	defer func() {
		stats := it.Stats().InternalStats
		t.read.Add(int64(stats.BlockBytes - stats.BlockBytesInCache))
		if cerr := it.Close(); err == nil {
			err = cerr
		}
	}()
	for i := first; i < len(keys); i++ {
		if !it.SeekPrefixGE(keys[i]) {
			if err := it.Error(); err != nil {
				return err
			}
			continue
		}
		row, err := it.ValueAndErr()
		if err != nil {
			return err
		}
		if err := found(i, row); err != nil {
			return err
		}
	}
	return nil
}

// fetchTogether deals the keys out to n readers, of which the caller is one.
func (t *Tier) fetchTogether(keys [][]byte, n int, found func(i int, row []byte) error) error {
	at := func(r int) int { return r * len(keys) / n }
	if n > 1 {
		t.disk.fetches.Add(1)
		defer t.disk.fetches.Add(-1)
	}
	var running sync.WaitGroup
	defer running.Wait() // found may panic, and the tier is closed then
	for r := 1; r < n; r++ {
		running.Go(func() { t.readers[r].run(t, keys[:at(r+1)], at(r)) })
	}
	begin := time.Now()
	err := t.fetch(keys[:at(1)], 0, found)
	t.waits = time.Since(begin) >= time.Duration(at(1))*t.disk.slowRead
	running.Wait()
	for r := 1; r < n && err == nil; r++ {
		err = t.readers[r].deliver(t, keys[:at(r+1)], found)
	}
	return err
}

// reader reads rows for the stage, which alone makes entries of them.
type reader struct {
	rows []byte
	ends []rowEnd
	// next is the first key that is left to the stage.
	next int
	err  error
}

// rowEnd is where the row of key i ends.
type rowEnd struct{ i, end int }

// errFull ends a fetch of which the rest is left to the stage.
var errFull = errors.New("the rows take too much memory")

func (r *reader) run(t *Tier, keys [][]byte, first int) {
	r.rows, r.ends, r.next = r.rows[:0], r.ends[:0], len(keys)
	defer func() {
		if p := recover(); p != nil { // the task fails, and not the process
			r.err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
		}
	}()
	r.err = t.fetch(keys, first, func(i int, row []byte) error {
		if len(r.rows)+len(row) > readerBytes {
			r.next = i
			return errFull
		}
		r.rows = append(r.rows, row...)
		r.ends = append(r.ends, rowEnd{i, len(r.rows)})
		return nil
	})
	if errors.Is(r.err, errFull) {
		r.err = nil
	}
}

// deliver hands the rows over and reads what is left.
func (r *reader) deliver(t *Tier, keys [][]byte, found func(i int, row []byte) error) error {
	if r.err != nil {
		return r.err
	}
	begin := 0
	for _, e := range r.ends {
		if err := found(e.i, r.rows[begin:e.end]); err != nil {
			return err
		}
		begin = e.end
	}
	if r.next == len(keys) {
		return nil
	}
	return t.fetch(keys, r.next, found)
}
