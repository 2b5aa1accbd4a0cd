package liveread

import (
	"bytes"
	"cmp"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/weirstream/weir/internal/state/ordered"
)

// The bounds on what a table keeps for its watchers. docs/jobs/views.md states them too.
const (
	// maxLogBytes bounds the changes that a watcher has yet to take.
	maxLogBytes = 16 << 20
	// maxTouchedBytes bounds the changed keys of one subtask between two publications.
	maxTouchedBytes = 2 << 20
	// deltaBytes and changeBytes are what a delta and a change need beyond their keys and values.
	deltaBytes, changeBytes = 128, 96
)

// change is a change of one row between two publications. old and value are nil if the row is absent.
type change struct{ key, old, value []byte }

// delta holds the changes of one publication, in the order of their keys. It is immutable.
type delta struct {
	changes []change
	bytes   int
}

// changeLog holds the deltas that a watcher has yet to take. All watchers share them, so a slow watcher costs
// the job nothing but their bounded memory. The zero value is ready.
type changeLog struct {
	mu sync.Mutex
	// first is the position of deltas[0].
	first    int64
	deltas   []*delta
	bytes    int
	watchers *rangeNode
	// reading has the watchers for which the log has a delta.
	reading map[*watcher]struct{}
	// created counts the watchers, and priorities gives them their levels in the tree.
	created    int64
	priorities rand.PCG
}

// watcher is a subscriber's place in the log.
type watcher struct {
	bounds   ordered.Bounds
	number   int64
	priority uint64
	// wake receives an element when the watcher gets a delta or falls behind.
	wake chan struct{}

	// changeLog.mu guards these fields. The watcher has yet to take the deltas from the position at up to end.
	at, end int64
	behind  bool
}

func (w *watcher) notify() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// note keeps the keys of a new version.
func (p *part) note(t touchedKeys) {
	if t.number == 0 {
		return
	}
	p.touchedBytes += len(t.keys) + deltaBytes
	if t.lost || p.touchedBytes > maxTouchedBytes {
		p.touched = nil
		p.touchedBytes = 0
		p.lost = t.number
		return
	}
	p.touched = append(p.touched, t)
}

// takeTouched removes and returns the keys of the versions up to a number.
func (p *part) takeTouched(number int64) []touchedKeys {
	n := 0
	for ; n < len(p.touched) && p.touched[n].number <= number; n++ {
		p.touchedBytes -= len(p.touched[n].keys) + deltaBytes
	}
	taken := p.touched[:n]
	p.touched = slices.Clone(p.touched[n:])
	return taken
}

// logChanges adds the delta between two publications to the log. If it is too large, the watchers must begin again.
func (t *servedTable) logChanges(before, after []*version) {
	watched := t.log.isWatched()
	complete := before != nil
	d := &delta{bytes: deltaBytes}
	for i := range t.parts {
		p := &t.parts[i]
		touched := p.takeTouched(after[i].number)
		if watched && complete && before[i] != after[i] {
			complete = p.lost <= before[i].number && d.compare(touched, before[i], after[i])
		}
	}
	switch {
	case !watched:
	case !complete:
		t.log.interrupt()
	case len(d.changes) > 0:
		slices.SortFunc(d.changes, func(a, b change) int { return bytes.Compare(a.key, b.key) })
		t.log.add(d)
	}
}

// compare adds the rows that differ between two versions. It fails if they exceed the log or cannot be read. The
// scan with which a watcher begins again then reports the error.
func (d *delta) compare(touched []touchedKeys, before, after *version) (ok bool) {
	var keys [][]byte
	for _, t := range touched {
		t.each(func(key []byte) { keys = append(keys, key) })
	}
	slices.SortFunc(keys, bytes.Compare)
	var c change
	setOld := func(value []byte) { c.old = append([]byte{}, value...) }
	setValue := func(value []byte) { c.value = append([]byte{}, value...) }
	for _, key := range slices.CompactFunc(keys, bytes.Equal) {
		c = change{}
		if cmp.Or(before.Get(key, setOld), after.Get(key, setValue)) != nil {
			return false
		}
		if (c.old == nil) == (c.value == nil) && bytes.Equal(c.old, c.value) {
			continue
		}
		c.key = bytes.Clone(key)
		d.changes = append(d.changes, c)
		d.bytes += changeBytes + len(key) + len(c.old) + len(c.value)
		if d.bytes > maxLogBytes {
			return false
		}
	}
	return true
}

func (l *changeLog) isWatched() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.watchers != nil
}

func (l *changeLog) endLocked() int64 { return l.first + int64(len(l.deltas)) }

// add wakes the watchers whose range contains a change of d.
func (l *changeLog) add(d *delta) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.deltas, l.bytes = append(l.deltas, d), l.bytes+d.bytes
	end := l.endLocked()
	l.watchers.eachAffected(d.changes, func(w *watcher) {
		if w.at == w.end {
			w.at, l.reading[w] = end-1, struct{}{}
		}
		w.end = end
		w.notify()
	})
	for l.bytes > maxLogBytes {
		l.dropLocked(l.first + 1)
	}
	needed := end
	for w := range l.reading {
		if w.behind || w.at < l.first {
			w.behind = true
			delete(l.reading, w)
		} else {
			needed = min(needed, w.at)
		}
	}
	l.dropLocked(needed)
}

// dropLocked removes the deltas before a position.
func (l *changeLog) dropLocked(position int64) {
	for l.first < position {
		l.bytes -= l.deltas[0].bytes
		l.deltas[0] = nil
		l.first, l.deltas = l.first+1, l.deltas[1:]
	}
}

// finishLocked notes that a watcher needs no delta of the log.
func (l *changeLog) finishLocked(w *watcher) {
	w.at = w.end
	delete(l.reading, w)
	if len(l.reading) == 0 {
		l.dropLocked(l.endLocked())
	}
}

// interrupt puts all watchers behind the log.
func (l *changeLog) interrupt() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.watchers.each(func(w *watcher) {
		l.finishLocked(w)
		w.behind = true
		w.notify()
	})
}

// newWatcher returns a watcher that has yet to join.
func (l *changeLog) newWatcher(b ordered.Bounds) *watcher {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.reading == nil {
		l.reading = map[*watcher]struct{}{}
	}
	l.created++
	return &watcher{bounds: b, number: l.created, priority: l.priorities.Uint64(), wake: make(chan struct{}, 1)}
}

// join adds a watcher, or moves it, to the end of the log.
func (l *changeLog) join(w *watcher) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.finishLocked(w)
	w.behind, l.watchers = false, l.watchers.with(w)
}

func (l *changeLog) leave(w *watcher) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.finishLocked(w)
	l.watchers = l.watchers.without(w)
}

// peek returns the next delta of a watcher, or nil. behind is true if the log no longer has it.
func (l *changeLog) peek(w *watcher) (d *delta, behind bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if w.behind || w.at == w.end {
		return nil, w.behind
	}
	return l.deltas[w.at-l.first], false
}

// advance moves a watcher past the delta that peek has returned.
func (l *changeLog) advance(w *watcher) {
	l.mu.Lock()
	defer l.mu.Unlock()
	w.at++
	if w.at >= w.end {
		l.finishLocked(w)
	}
}
