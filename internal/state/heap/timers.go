package heap

import (
	"fmt"
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/memory"
)

// Timers are stored in the entries; the wheel only schedules when to check an entry. Each entry has
// one live reference per domain, at or before its earliest timer, and records the time of that
// reference. When the reference becomes due, the entry is looked up. Either its timer fires, or a
// new reference is added for a later timer. So deleting a timer, or setting one later than the
// reference, does not touch the wheel. A reference is stale if no entry records its time, because
// an earlier reference replaced it or the entry was removed. A stale reference is dropped when it
// becomes due, or earlier (timerpurge.go).
//
// A snapshot stores only the timers in the entries, and a restore rebuilds the wheel. So the wheel needs no
// copy-on-write. A reference names no position, so it stays valid when a resize or a removal moves its entry, unless
// the entry changes between its home and its secondary home (reindex).

// dueBatch is how many references are resolved together.
const dueBatch = 256

// domain is one time domain of a store's timers.
type domain struct {
	field *entry.Field
	wheel wheel
	// live is the number of entries that record a reference.
	live int
	// sealed is true if new timers are ignored.
	sealed bool
	// firing is true during a timer callback. The current entry's reference is then updated after
	// the callback.
	firing bool
	// due[next:] are the references taken from the wheel and not handled yet. entries holds the
	// candidate entry of each.
	due     []ref
	next    int
	entries []entry.Ptr
	// If gradual is true, resolveAhead fills entries, beginning at the index resumed.
	gradual bool
	resumed int
	// loaded is true for each due reference whose rows were loaded from the tier.
	loaded []bool
	ahead  readAhead
}

func (d *domain) init(f *entry.Field, pool *memory.Pool, fail func(error)) {
	d.field = f
	d.wheel.init(pool, fail)
}

// registrar sets and deletes the timers of a store's current key. It panics if
// no key is current or the operator has no timers of the domain.
type registrar struct{ *core }

// Set implements entry.Timers.
func (c registrar) Set(at entry.Domain, millis int64) {
	d, p := c.timersOf(at)
	if d.sealed {
		return
	}
	t, bits := (*timers)(d.field.At(p)), entry.Bits(p)
	if *bits&d.field.Bit == 0 {
		*bits |= d.field.Bit
		t.init(millis)
	} else {
		t.add(millis, c.arena)
	}
	// During a callback, fire adds one reference at the end, however many timers the callback sets and deletes.
	if !d.firing {
		c.index(d, p)
	}
}

// Delete implements entry.Timers.
func (c registrar) Delete(at entry.Domain, millis int64) {
	d, p := c.timersOf(at)
	// The reference stays in the wheel. When it becomes due, fire finds that its timer is gone.
	if d.field.Has(p) && !(*timers)(d.field.At(p)).remove(millis, c.arena) {
		*entry.Bits(p) &^= d.field.Bit
	}
}

func (c *core) timersOf(at entry.Domain) (*domain, entry.Ptr) {
	d := &c.domains[at]
	if d.field == nil {
		c.arena.Fail(fmt.Errorf("operator %q has no timers in this time domain", c.operator))
	}
	if c.cur.P == nil {
		c.arena.Fail(fmt.Errorf("operator %q: a timer needs a current key", c.operator))
	}
	return d, c.cur.P
}

// index adds a reference for the entry's earliest timer, unless the entry has a reference at or
// before that time.
func (c *core) index(d *domain, p entry.Ptr) {
	t := (*timers)(d.field.At(p))
	if t.indexed != 0 && t.ref <= t.next {
		return
	}
	// If the entry has a later reference, that one becomes stale, and the number of live references stays the same.
	if t.indexed == 0 {
		d.live++
	}
	t.ref = t.next
	t.indexed = 1
	d.wheel.add(c.refTo(t.ref, p))
}

func (c *core) refTo(at int64, p entry.Ptr) ref {
	h := *entry.Hash(p)
	r := ref{at, h, uint32(keygroup.Group(h, c.max) - c.groups.First)}
	if *entry.Bits(p)&entry.Displaced != 0 {
		r.hash = c.secondary(p)
		r.where |= displacedRef
	}
	return r
}

// reindex adds new references for an entry that has moved between its home and its secondary home.
func (c *core) reindex(p entry.Ptr) {
	for i := range c.domains {
		d := &c.domains[i]
		if d.field == nil {
			continue
		}
		if t := (*timers)(d.field.At(p)); t.indexed != 0 {
			d.wheel.add(c.refTo(t.ref, p))
		}
	}
}

// unindex updates the counts of live references for an entry that is being removed.
func (c *core) unindex(p entry.Ptr) {
	for i := range c.domains {
		d := &c.domains[i]
		if d.field != nil && (*timers)(d.field.At(p)).indexed != 0 {
			d.live--
		}
	}
}

// AdvanceEventTime ends the current batch and fires the event-time timers up to and including to,
// in time order. It calls fn with the time of each timer while the timer's key is current. fn may
// set and delete timers of that key; new timers at or before to also fire. One call handles at most
// max references, which bounds fired. If more is true, the caller must call again. An error from fn
// ends the call and is returned unchanged.
func (c *core) AdvanceEventTime(to int64, max int, fn func(at int64) error) (fired int, more bool, err error) {
	return c.advance(&c.domains[entry.EventTime], to, max, fn)
}

// AdvanceProcessingTime is AdvanceEventTime for processing time.
func (c *core) AdvanceProcessingTime(now int64, max int, fn func(at int64) error) (fired int, more bool, err error) {
	return c.advance(&c.domains[entry.ProcessingTime], now, max, fn)
}

func (c *core) advance(d *domain, to int64, max int, fn func(at int64) error) (fired int, more bool, err error) {
	c.Release()
	if d.field == nil {
		return 0, false, nil
	}
	c.readTime()
	// An earlier call may have left due references, and their entries may have moved since.
	c.resolve(d)
	defer func() { c.endAdvance(fired) }()
	if c.cache != nil {
		c.cache.beginGrowth()
	}
	// A cache cannot evict the entries in use, so with a tier the call also ends once they have grown by a buffer.
	for ; max > 0 && !c.HasGrown(); max-- {
		r, p, ok := c.nextDue(d, to, max)
		if !ok {
			return fired, false, nil
		}
		if p == nil {
			// The reference is stale. It still counts toward max, so that max bounds the time of the call.
			continue
		}
		hit, err := c.fire(d, p, r.at, fn)
		if hit {
			fired++
		}
		if err != nil {
			return fired, true, err
		}
	}
	return fired, c.isDue(d, to), nil
}

func (c *core) endAdvance(fired int) {
	c.cur.P = nil
	// A removal moves other entries, to which domain.entries may point. So the entries that have become empty stay
	// until the call ends.
	c.removeEmpties()
	c.maintain(fired, evictionPass{cause: forTimers})
}

// nextDue returns the earliest reference at or before to, and its entry or nil. budget is the number of references
// that the current step may still handle.
func (c *core) nextDue(d *domain, to int64, budget int) (r ref, p entry.Ptr, ok bool) {
	if d.next == len(d.due) {
		n := dueBatch
		if c.cache != nil { // A small cache evicts the rest after the step, so every step would load it again.
			n = min(n, budget, c.cache.batchLimit())
		}
		d.due = resize(d.due, n)
		d.due = d.due[:d.wheel.take(to, d.due)]
		d.next = 0
		if d.ahead.left > 0 {
			d.ahead.pass(d.due)
		}
		c.resolve(d)
	}
	// A record or a callback may have set a timer at a time that the wheel has passed. Its reference is overdue, and is
	// merged with the references already taken, so that timers fire in time order.
	late := d.wheel.overdue
	noneTaken := d.next == len(d.due)
	if len(late) > 0 && late[0].at <= to {
		if noneTaken || late[0].at <= d.due[d.next].at {
			r = d.wheel.popOverdue()
			return r, c.seek(d, r), true
		}
	}
	if noneTaken {
		return ref{}, nil, false
	}
	i := d.next
	if d.gradual && (i-d.resumed)%PrefetchStep == 0 {
		c.resolveAhead(d, i == d.resumed)
	}
	r, p = d.due[i], d.entries[i]
	d.next++
	if p != nil && !d.hasRef(p, r.at) {
		p = c.lookup(d, r, c.start(r)) // the reference may belong to another key with this hash
	}
	// The key may be evicted. If its rows have been loaded already, the reference is stale.
	if p == nil && c.cache != nil && !d.loaded[i] {
		p = c.seek(d, r)
	}
	return r, p, true
}

func (c *core) isDue(d *domain, to int64) bool {
	if d.next < len(d.due) {
		return true
	}
	at, ok := d.wheel.earliest()
	return ok && at <= to
}

// resolve finds the entries of the references that are due, in loops like
// those of bind.
func (c *core) resolve(d *domain) {
	d.entries = resize(d.entries, len(d.due))
	// If the callbacks will miss the CPU cache in the arena too, the lookups are spread among them, so that the misses
	// overlap with their work.
	d.gradual = c.timerSpans != 0 && c.arena.Live() > cachedArena && c.cache == nil && c.prefetches()
	d.resumed = d.next
	if d.gradual {
		return
	}
	for i := d.next; i < len(d.due); i++ {
		r := d.due[i]
		t := &c.tables[r.where&^displacedRef]
		d.entries[i] = c.at(t, c.start(r))
	}
	var sum uint64
	for _, p := range d.entries[d.next:] {
		sum += *(*uint64)(unsafe.Pointer(p)) + *(*uint64)(unsafe.Add(unsafe.Pointer(p), d.field.Off))
	}
	c.sink = sum
	c.relocate(d)
	if c.cache != nil {
		c.cache.loadDue(d)
	}
}

// relocate looks up the entries of the references that are due, which may have
// moved since.
func (c *core) relocate(d *domain) {
	for i := d.next; i < len(d.due); i++ {
		d.entries[i] = c.lookup(d, d.due[i], c.start(d.due[i]))
	}
}

// seek looks up the entry of a single reference, and loads it from the tier if necessary.
func (c *core) seek(d *domain, r ref) entry.Ptr {
	p := c.lookup(d, r, c.start(r))
	if p == nil && c.cache != nil {
		p = c.cache.loadRef(d, r)
	}
	return p
}

// start returns the position at which probing for a reference starts.
func (c *core) start(r ref) uint32 { return c.tables[r.where&^displacedRef].home(r.hash) }

// lookup returns an entry that has the reference's hash and records its time, or nil.
func (c *core) lookup(d *domain, r ref, pos uint32) entry.Ptr {
	t := &c.tables[r.where&^displacedRef]
	displaced := r.where&displacedRef != 0
	n := uint32(maxProbe)
	if displaced {
		n = t.size
	}
	for range n {
		p := c.at(t, pos)
		bits := *entry.Bits(p)
		if bits&entry.Used == 0 {
			return nil
		}
		// A reference matches only an entry at the same kind of home. Keys with the same hash and time are
		// interchangeable, because each of them has added such a reference.
		if !displaced && *entry.Hash(p) == r.hash && bits&entry.Displaced == 0 && d.hasRef(p, r.at) {
			return p
		}
		// The secondary hash is not stored. Computing it reads the whole key, so it is compared last.
		if displaced && bits&entry.Displaced != 0 && d.hasRef(p, r.at) && c.secondary(p) == r.hash {
			return p
		}
		pos = t.wrap(pos + 1)
	}
	return nil
}

// hasRef reports whether the entry's live reference has the time at.
func (d *domain) hasRef(p entry.Ptr, at int64) bool {
	t := (*timers)(d.field.At(p))
	return t.indexed != 0 && t.ref == at
}

// fire handles an entry whose reference is due. It fires the timer with that time, if the timer
// still exists, and adds the next reference.
func (c *core) fire(d *domain, p entry.Ptr, at int64, fn func(at int64) error) (hit bool, err error) {
	if c.cache != nil {
		c.cache.pin(p)
	} else {
		c.prepareWrite(p)
	}
	t := (*timers)(d.field.At(p))
	// The reference is used up, whether or not a timer fires.
	t.indexed = 0
	d.live--
	if !d.field.Has(p) {
		// All timers of the key have been deleted.
		return false, nil
	}
	// If the reference's timer has been deleted, the earliest timer is a later one, and only gets a new reference.
	hit = t.next == at
	if hit {
		// The timer is removed before its callback, which may set the same time again.
		if !t.pop(c.arena) {
			*entry.Bits(p) &^= d.field.Bit
		}
		c.cur.P = p
		d.firing = true
		err = fn(at)
		d.firing = false
	}
	if d.field.Has(p) {
		c.index(d, p)
	} else if *entry.Bits(p)&entry.Present == 0 {
		c.empties = append(c.empties, c.locationOf(p))
	}
	return hit, err
}

// NextProcessingTimer returns a time at or before the earliest processing-time timer. ok is false
// if there is no timer. Advancing to that time always makes progress.
func (c *core) NextProcessingTimer() (at int64, ok bool) { return c.Earliest(entry.ProcessingTime) }

// Earliest is NextProcessingTimer for either domain.
func (c *core) Earliest(in entry.Domain) (at int64, ok bool) {
	d := &c.domains[in]
	at, ok = d.wheel.earliest()
	// An advance that has ended early leaves references that are no longer in the wheel.
	if d.next < len(d.due) {
		if taken := d.due[d.next].at; !ok || taken < at {
			return taken, true
		}
	}
	return at, ok
}

// SealProcessingTimers makes the store ignore new processing-time timers, so that firing all
// remaining timers terminates.
func (c *core) SealProcessingTimers() { c.domains[entry.ProcessingTime].sealed = true }

// DropProcessingTimers drops all processing-time timers, as at the end of the
// input, and returns their number. It ends the current batch.
func (c *core) DropProcessingTimers() int {
	c.Release()
	d := &c.domains[entry.ProcessingTime]
	if d.field == nil {
		return 0
	}
	if c.cache != nil {
		// A scan of the tables would miss the timers of evicted keys.
		return c.cache.dropAll(d)
	}
	dropped := 0
	for g := range c.tables {
		t := &c.tables[g]
		for pos := uint32(0); pos < t.size && t.used > 0; pos++ {
			p := c.at(t, pos)
			s := (*timers)(d.field.At(p))
			if *entry.Bits(p)&entry.Used == 0 || s.indexed == 0 {
				continue // it never had a timer, or its last timer has fired
			}
			c.preserveAt(g, t, pos)
			if c.delta.on {
				c.delta.touched = c.seq
				c.markChanged(p)
			}
			s.indexed = 0
			if d.field.Has(p) {
				dropped += s.count()
				d.field.Clear(p, c.arena)
			}
			if *entry.Bits(p)&entry.Present == 0 {
				c.empties = append(c.empties, location{g, pos})
			}
		}
	}
	// Removals move entries, so they follow the scan.
	c.removeEmpties()
	d.wheel.clear()
	d.due = d.due[:0]
	d.next = 0
	d.live = 0
	return dropped
}
