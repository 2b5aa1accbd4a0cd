package heap

import (
	"encoding/binary"
	"unsafe"

	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/keylog"
	"github.com/weirstream/weir/internal/state/memory"
)

// With Options.Logged, the first value of a key goes to a log of its key group, and only later values go to an entry. The
// entry then hides the record of the log. It is the newer of the two, so it does not expire first.
//
// A delta does not list the keys that leave a log. They have expired, so a restore drops them as it drops the expired
// entries that no sweep has found yet.

// logs are the logs of a store.
type logs struct {
	// field is the only state of the store.
	field *entry.Field
	// groups is indexed like core.tables, and next is the log that is trimmed next.
	groups []keylog.Log
	next   int
	memory keylog.Memory
	// hits counts the keys of the last batch that had a value.
	hits int
	// The other fields are reused for each record or batch.
	record        keylog.Record
	read, encoded []byte
	// ahead has the two addresses that are prefetched for each key.
	ahead []uintptr
}

func newLogs(c *core) *logs {
	return &logs{field: c.fields[0], groups: make([]keylog.Log, len(c.tables)), memory: keylog.Memory{Arena: c.arena, Pool: c.pool}}
}

func (l *logs) close() {
	for g := range l.groups {
		l.groups[g].Close(&l.memory)
	}
}

// The snapshot encoding of a logged state is the time of its last write, and then the bytes of its value.
const timeBytes = 8

func appendTimed(dst []byte, r *keylog.Record) []byte {
	return append(binary.LittleEndian.AppendUint64(dst, uint64(r.At)), r.Value...)
}

// hasExpired reports whether the value of a record may be removed.
func hasExpired(r *keylog.Record, lifetime int64, e entry.Expiry) bool {
	isOld := r.At <= e.Now-lifetime
	return isOld && (e.Hold == nil || !e.Hold.Keeps(r.At, lifetime, e.Now, r.Value))
}

// A Reviser decides about the value of a batch's key i. exists is false if the key has no value, or an expired one. If write
// is true, next becomes the key's value. Neither side keeps the other's bytes.
type Reviser func(i int, value []byte, exists bool) (next []byte, write bool)

// Revise calls revise for each key of a batch, in order. It takes the place of Bind in a store with Options.Logged.
func (s *Store[K]) Revise(keys []K, hashes []uint32, revise Reviser) error {
	s.Release()
	s.encode(keys)
	return s.core.revise(hashes[:len(keys)], revise)
}

const (
	// These are the numbers of keys between a prefetch and the search of its key.
	indexLead, recordLead = 4 * PrefetchStep, 2 * PrefetchStep
	// Hits are frequent above one in frequentHits keys.
	frequentHits = 8
	// searchBytes is how much most searches read of an index, and of a key.
	searchBytes = 64
)

func (c *core) revise(hashes []uint32, revise Reviser) error {
	defer func() { c.keys = encodedKeys{} }()
	l := c.logs
	c.readTime()
	c.ptrs = resize(c.ptrs, len(hashes))
	c.locate(hashes)
	if c.usage.arrays > cachedTables {
		c.touch()
	}
	c.ptrs = c.ptrs[:0]
	l.ahead = resize(l.ahead, 2*len(hashes))
	for i, hash := range hashes {
		l.ahead[2*i] = l.groups[int(c.batch[i])-c.groups.First].Home(hash)
		l.ahead[2*i+1] = uintptr(unsafe.Pointer(unsafe.SliceData(c.batchKey(i)))) // Another core has written it.
	}
	// The prefetch of a record searches the index once more, which pays only if it often finds one that is not cached.
	withRecords := l.hits*frequentHits > len(hashes) && l.memory.BlockBytes > cachedTables
	l.hits = 0
	for i, hash := range hashes {
		if i%PrefetchStep == 0 {
			c.prefetchLogs(hashes, i, withRecords)
		}
		if err := c.reviseKey(i, hash, revise); err != nil {
			return err
		}
	}
	c.afterBatch(len(hashes))
	return nil
}

// prefetchLogs starts to load the memory of the keys that follow key i.
func (c *core) prefetchLogs(hashes []uint32, i int, withRecords bool) {
	from, to := ahead(i, indexLead, i == 0, len(hashes))
	memory.Prefetch(c.logs.ahead[2*from:2*to], searchBytes)
	for j, end := ahead(i, recordLead, false, len(hashes)); withRecords && j < end; j++ {
		c.logs.groups[int(c.batch[j])-c.groups.First].PrefetchRecord(c.arena.View(), hashes[j])
	}
}

func (c *core) reviseKey(i int, hash uint32, revise Reviser) (err error) {
	l, g := c.logs, int(c.batch[i])-c.groups.First
	r, key := &l.record, c.batchKey(i)
	var p entry.Ptr
	if t := &c.tables[g]; t.used > 0 {
		p = c.find(t, hash, i)
	}
	outcome := keylog.Found
	if p == nil {
		outcome = l.groups[g].Find(r, c.arena.View(), hash, key)
	} else if err := c.readEntry(r, p); err != nil {
		return err
	}
	exists := outcome == keylog.Found && !hasExpired(r, l.field.Lifetime, c.cur.Expiry())
	if exists {
		l.hits++
	} else {
		r.Value = nil
	}
	next, write := revise(i, r.Value, exists)
	if !write {
		return nil
	}
	r.Hash, r.Snapshots, r.At, r.Key, r.Value = hash, c.seq, c.cur.Now, key, next
	c.delta.touched = c.seq
	if outcome == keylog.Absent && l.groups[g].Takes(r) {
		l.groups[g].Append(&l.memory, r)
		return nil
	}
	return c.writeEntry(p, r, i)
}

// readEntry sets the time and the value of *r to those of an entry. The value is valid until the next call.
func (c *core) readEntry(r *keylog.Record, p entry.Ptr) (err error) {
	l := c.logs
	if l.read, err = l.field.Append(l.read[:0], p, c.arena.View()); err != nil {
		return err
	}
	r.At = int64(binary.LittleEndian.Uint64(l.read))
	r.Value = l.read[timeBytes:]
	return nil
}

// writeEntry stores a record that has not expired in the entry p. If p is nil, it inserts the batch's key i.
func (c *core) writeEntry(p entry.Ptr, r *keylog.Record, i int) error {
	if p == nil {
		p, _ = c.insert(r.Hash, i)
	}
	c.prepareWrite(p)
	l := c.logs
	l.encoded = appendTimed(l.encoded[:0], r)
	return l.field.Load(l.encoded, true, p, c.arena, c.cur.Now)
}

// findLogged returns the snapshot encoding of the value that the batch's first key has in a log, or nil.
func (c *core) findLogged(hash uint32) []byte {
	var r keylog.Record
	log := &c.logs.groups[keygroup.Group(hash, c.max)-c.groups.First]
	if log.Find(&r, c.arena.View(), hash, c.batchKey(0)) != keylog.Found {
		return nil
	}
	return appendTimed(nil, &r)
}
