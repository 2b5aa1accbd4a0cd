package heap

import "github.com/weirstream/weir/internal/state/keylog"

// A snapshot merges the records of a log with the entries, so its format does not tell where a key was.

func (l *logs) freeze() []keylog.Frozen {
	frozen := make([]keylog.Frozen, len(l.groups))
	for g := range l.groups {
		frozen[g] = l.groups[g].Freeze()
	}
	return frozen
}

// collectLogged sorts the records of a key group that were appended since a snapshot, or since noSnapshot.
func (f *Frozen) collectLogged(group int, since uint32) {
	if f.logs != nil {
		f.scratch.logged.Reset(&f.logs[group-f.core.groups.First], f.view, since)
	}
}

// eachLogged sets *r to each collected record that had not expired at the barrier, and calls fn with its key.
func (f *Frozen) eachLogged(r *keylog.Record, fn func(Key) error) error {
	sorted, lifetime := &f.scratch.logged, f.core.logs.field.Lifetime
	for i := range sorted.Len() {
		sorted.Read(r, i)
		if hasExpired(r, lifetime, f.expiry) {
			continue
		}
		if err := fn(Key{Hash: r.Hash, Encoded: r.Key}); err != nil {
			return err
		}
	}
	return nil
}

// appendLoggedKeys appends the keys of eachLogged.
func (f *Frozen) appendLoggedKeys(keys []Key) []Key {
	if f.logs != nil {
		_ = f.eachLogged(new(keylog.Record), func(k Key) error { // The function does not fail.
			keys = append(keys, k)
			return nil
		})
	}
	return keys
}

// loggedPart returns what the collected records add to the state.
func (f *Frozen) loggedPart() Part {
	r := new(keylog.Record)
	return Part{
		Keys: func(fn func(Key) error) error { return f.eachLogged(r, fn) },
		Append: func(dst, stored []byte) []byte {
			if stored != nil {
				return append(dst, stored...)
			}
			return appendTimed(dst, r)
		},
	}
}

// changedInLogs is ChangedShare for the logs. The key groups are alike, so the first ones are a random sample.
func (f *Frozen) changedInLogs(since uint32) (share float64, keys int64) {
	var sampled, changed int
	for g := range f.logs {
		log := &f.logs[g]
		keys += int64(log.Len())
		if sampled < sampleKeys {
			sampled += log.Len()
			changed += log.CountSince(f.view, since)
		}
	}
	return float64(changed) / float64(max(sampled, 1)), keys
}
