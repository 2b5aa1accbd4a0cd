package lsm

import (
	"cmp"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"time"
)

const (
	// readers is the maximum number of concurrent readers per batch. A single reader mostly waits
	// for the disk, which can serve more requests in parallel. With state of five times the memory, several
	// readers give about 1.5 times the rate of one.
	readers = 16
	// readerKeys is the minimum number of keys per reader.
	readerKeys = 6
	// slowRead is the time per key at which a fetch counts as disk-bound. A read that finds its
	// block in memory takes a few microseconds and gains nothing from more readers.
	slowRead = 20 * time.Microsecond
	// readerBytes bounds the bytes of rows that a reader buffers for the stage.
	readerBytes = 128 << 10
)

// Fetch implements heap.Tier.
func (t *Tier) Fetch(keys [][]byte, found func(i int, row []byte) error) error {
	if err := t.usable(); err != nil {
		return err
	}
	t.wanted = t.wanted[:0]
	t.indexes = t.indexes[:0]
	for i, key := range keys {
		if !t.filter.excludes(key) {
			t.wanted = append(t.wanted, key)
			t.indexes = append(t.indexes, i)
		}
	}
	if len(t.wanted) == 0 {
		return nil
	}
	n := 1
	if t.diskBound && t.parked == nil { // The many users of the shared database already read concurrently.
		n = max(min(len(t.wanted)/readerKeys, readers), 1)
	}
	misses := len(t.wanted)
	err := t.fetchTogether(t.wanted, n, func(i int, row []byte) error {
		misses--
		return found(t.indexes[i], row)
	})
	if err == nil {
		t.filter.misses += int64(misses)
	}
	return withRemedy(err)
}

// fetch reads keys[first:]. It uses one iterator for all keys, which looks up the tables of a level
// once instead of once per key.
func (t *Tier) fetch(keys [][]byte, first int, found func(i int, row []byte) error) (err error) {
	it, err := t.db.NewIter(nil)
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, it.Close()) }()
	var buf []byte
	for i := first; i < len(keys); i++ {
		if !it.SeekPrefixGE(t.space.key(&buf, keys[i])) {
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

// fetchTogether splits the keys among n readers. The calling goroutine is one of them.
func (t *Tier) fetchTogether(keys [][]byte, n int, found func(i int, row []byte) error) error {
	at := func(r int) int { return r * len(keys) / n }
	if n > 1 {
		t.disk.fetches.Add(1)
		defer t.disk.fetches.Add(-1)
	}
	var running sync.WaitGroup
	defer running.Wait() // found may panic, after which the tier is closed
	for r := 1; r < n; r++ {
		running.Go(func() { t.readers[r].run(t, keys[:at(r+1)], at(r)) })
	}
	begin := time.Now()
	err := t.fetch(keys[:at(1)], 0, found)
	// The time of the first reader decides how many readers the next fetch gets.
	t.diskBound = time.Since(begin) >= time.Duration(at(1))*t.disk.slowRead
	running.Wait()
	for r := 1; r < n && err == nil; r++ {
		err = t.readers[r].deliver(t, keys[:at(r+1)], found)
	}
	return err
}

// reader buffers rows for the stage, because only the stage may create entries.
type reader struct {
	rows []byte
	ends []rowEnd
	// next is the first key that the reader left for the stage to read.
	next int
	err  error
}

// rowEnd is where the row of key i ends.
type rowEnd struct{ i, end int }

// errFull stops a reader whose buffer is full. The stage reads the remaining keys.
var errFull = errors.New("the reader's buffer is full")

func (r *reader) run(t *Tier, keys [][]byte, first int) {
	r.rows = r.rows[:0]
	r.ends = r.ends[:0]
	r.next = len(keys)
	defer func() {
		if p := recover(); p != nil { // fail the task, not the process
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

// deliver passes the buffered rows to found and reads the remaining keys.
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
