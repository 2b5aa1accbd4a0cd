package heap

import (
	"fmt"
	"math"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/memory"
)

// A store reports to its pool how its memory is divided among its states, so that the budget error
// can name the largest states. The arena usage of an entry is known only by encoding it, so the
// store samples a few entries each time its memory has doubled.

const (
	// A sample measures at most usageSample entries, scans at most usagePositions positions, and
	// stops after encoding usageBytes bytes.
	usageSample    = 128
	usagePositions = 1 << 14
	usageBytes     = 1 << 20
	// usageMinBytes is the memory size at which the first sample is taken.
	usageMinBytes = 64 << 10
	// The load of the tables is reported once in usageBatches batches.
	usageBatches = 16
)

// usage is a store's memory accounting. It is off if accounts is nil.
type usage struct {
	// arrays is the total size in bytes of the arrays that are not freed.
	arrays int64
	// accounts has one account per field, and a last account for the keys and the entry overhead.
	accounts []*memory.Account
	// shares holds each account's fraction of the memory: measured if sampled is true, otherwise a
	// guess.
	shares  []float64
	sampled bool
	// next is the memory size at which the next sample is taken.
	next    int64
	scratch []byte
	// batches counts the calls of resampleUsage.
	batches uint
}

func (c *core) openUsage() {
	u := &c.usage
	for _, f := range c.fields {
		u.accounts = append(u.accounts, c.pool.OpenAccount(c.operator, fmt.Sprintf("operator %q state %q", c.operator, f.Name)))
	}
	u.accounts = append(u.accounts, c.pool.OpenAccount(c.operator, fmt.Sprintf("operator %q keys", c.operator)))
	u.shares = make([]float64, len(u.accounts))
	u.next = usageMinBytes
	c.arena.OnGrowth(func(bytes int) { c.reportUsage(0, bytes) })
}

func (c *core) closeUsage() {
	for _, a := range c.usage.accounts {
		c.pool.CloseAccount(a)
	}
	c.usage.accounts = nil
}

// reportUsage updates the accounts before the arrays and the arena grow by the given bytes. It
// cannot wait until an allocation fails, because any user of the pool may be the one that exhausts
// it.
func (c *core) reportUsage(moreArrays, moreArena int) {
	u := &c.usage
	if u.accounts == nil {
		return
	}
	arrays, arena := float64(u.arrays)+float64(moreArrays), float64(c.arena.Extent()+moreArena)
	if l := c.logs; l != nil {
		l.field.Outside = l.memory.BlockBytes
		arrays += float64(l.memory.IndexBytes)
	}
	// The bytes that a field keeps outside the entries are known exactly, so the shares divide only the rest.
	for _, f := range c.fields {
		arena -= float64(f.Outside)
	}
	if !u.sampled {
		c.guessUsage(arrays, arena)
	}
	for i, a := range u.accounts {
		bytes := int64(u.shares[i] * (arrays + arena))
		if i < len(c.fields) {
			bytes += int64(c.fields[i].Outside)
		}
		a.Set(bytes)
	}
}

// resampleUsage takes a new sample if the memory has doubled. No batch may be bound.
func (c *core) resampleUsage() {
	u := &c.usage
	if held := u.arrays + int64(c.arena.Extent()); u.accounts != nil && held >= u.next {
		c.sampleUsage()
		u.next = 2 * held
		c.reportUsage(0, 0)
	}
	u.batches++
	if u.accounts != nil && u.batches%usageBatches == 0 {
		c.reportTables()
	}
}

// reportTables tells the pool how soon the tables double. Large tables grow a little at a time, so they need no forecast.
func (c *core) reportTables() {
	var keys, room, bytes int64
	for i := range c.tables {
		if t := &c.tables[i]; t.array != nil && !c.isLarge(t.size) {
			keys += int64(t.used)
			room += int64(t.limit)
			bytes += int64(len(t.array.mem))
		}
	}
	c.usage.accounts[0].SetTables(bytes, int64(float64(bytes)*float64(keys)/float64(max(room, 1))))
}

// guessUsage estimates the shares by dividing the arena evenly among the variable-size states.
func (c *core) guessUsage(arrays, arena float64) {
	u := &c.usage
	var outside []int
	rest := c.size
	tables := arrays / float64(c.size)
	for i, f := range c.fields {
		rest -= f.Size
		u.shares[i] = tables * float64(f.Size)
		if !isInline(f) {
			outside = append(outside, i)
		}
	}
	keys := len(c.fields)
	u.shares[keys] = tables * float64(rest)
	if len(outside) == 0 {
		outside = append(outside, keys)
	}
	for _, i := range outside {
		u.shares[i] += arena / float64(len(outside))
	}
	u.normalize()
}

// normalize makes the shares add up to 1.
func (u *usage) normalize() {
	sum := 0.0
	for _, n := range u.shares {
		sum += n
	}
	for i := range u.shares {
		u.shares[i] /= max(sum, 1)
	}
}

// sampleUsage measures a few entries of the tables.
func (c *core) sampleUsage() {
	u := &c.usage
	clear(u.shares)
	left := usageSample
	places := usagePositions
	encoded := 0
	// The sample is spread over the key groups.
	each := max(usageSample/len(c.tables), 1)
	for i := range c.tables {
		t, taken := &c.tables[i], 0
		for pos := uint32(0); pos < t.positions() && taken < each; pos++ {
			isComplete := left <= 0 || places <= 0 || encoded >= usageBytes
			if isComplete {
				break
			}
			places--
			if p := c.at(t, pos); *entry.Bits(p)&entry.Used != 0 {
				encoded += c.measure(p)
				taken++
				left--
			}
		}
	}
	u.sampled = left < usageSample
	u.normalize()
}

// isInline reports whether a state is stored entirely in the entry.
func isInline(f *entry.Field) bool { return f.Format.Size != 0 && f.Touch == nil }

// measure adds the size of an entry to the shares and returns the number of bytes that it encoded.
func (c *core) measure(p entry.Ptr) (encoded int) {
	u := &c.usage
	rest := c.size
	for i, f := range c.fields {
		rest -= f.Size
		u.shares[i] += float64(f.Size)
		if isInline(f) || !f.Has(p) {
			continue
		}
		// Encoding a large collection or value would copy it, so its size in memory is used instead.
		if f.Exceeds(p, c.arena.View(), usageBytes) {
			n := f.Collection.Bytes(p, c.arena.View(), math.MaxInt)
			u.shares[i] += float64(n)
			encoded += n
			continue
		}
		if f.Span != nil {
			if n := f.Span(p, false).Len; n > usageBytes {
				u.shares[i] += float64(n)
				encoded += n
				continue
			}
		}
		// Ignore a codec error: the next snapshot will hit and report it.
		var err error
		if u.scratch, err = f.Append(u.scratch[:0], p, c.arena.View()); err == nil {
			u.shares[i] += float64(len(u.scratch))
			encoded += len(u.scratch)
		}
	}
	u.shares[len(c.fields)] += float64(rest)
	if key := len(c.encodedKey(p, c.arena.View())); c.keyLayout == keyText && key > shortText {
		u.shares[len(c.fields)] += float64(key)
	}
	if cap(u.scratch) > usageBytes {
		u.scratch = nil
	}
	return encoded
}

// Footprint returns the bytes of the tables and the arena.
func (c *core) Footprint() int64 { return c.usage.arrays + int64(c.arena.Extent()) }
