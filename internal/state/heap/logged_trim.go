package heap

import "github.com/weirstream/weir/internal/state/keylog"

// trimPerRecord is the number of records that may leave the logs for each record of the input. It exceeds 1 so that the
// logs shrink after a burst.
const trimPerRecord = 8

// TrimLogs removes expired records from the logs, in proportion to a number of input records.
//
// The Hold may keep the oldest record of a log, and so all later ones. If that record was written before the time
// overtaken, later records may be free to go. It then moves to the tables.
func (c *core) TrimLogs(records int, overtaken int64) (err error) {
	l := c.logs
	c.readTime()
	expiry, lifetime := c.cur.Expiry(), l.field.Lifetime
	leaves := func(r *keylog.Record) bool {
		if hasExpired(r, lifetime, expiry) {
			return true
		}
		isHeld := r.At <= expiry.Now-lifetime && r.At < overtaken
		isFromWrongClock := r.At-lifetime > expiry.Now
		if !isHeld && !isFromWrongClock {
			return false
		}
		err = c.moveToTable(r)
		return err == nil
	}
	budget := trimPerRecord * records
	for visits := min(records, len(l.groups)); visits > 0 && budget > 0 && err == nil; visits-- {
		budget -= l.groups[l.next].DropOldest(&l.memory, budget, leaves)
		l.next = (l.next + 1) % len(l.groups)
	}
	return err
}

// moveToTable gives the key of a record an entry with its value, unless it has one.
func (c *core) moveToTable(r *keylog.Record) error {
	if _, err := c.decoder.decodeKey(r.Key); err != nil {
		return err
	}
	c.decoder.bindDecodedKey()
	if c.find(c.table(r.Hash), r.Hash, 0) != nil {
		return nil
	}
	return c.writeEntry(nil, r, 0)
}
