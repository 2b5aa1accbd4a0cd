package operator

import (
	"fmt"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// openStore creates the keyed state of a subtask and restores it from the snapshot, if there
// is one. If the restore fails, openStore returns the store with the error, and the caller
// must close the store. files is nil if the store takes all keys.
func openStore(c *stage.Context, keys *KeyType, cursor *entry.Cursor, states States, files *diversion) (*store, error) {
	restores := c.Restore != nil && c.Restore.Keyed != nil && len(c.Restore.States) > 0
	if restores {
		if err := keys.check(states, c.Operator, &c.Restore.KeyFormat, c.Restore.States); err != nil {
			return nil, err
		}
	}
	options := heap.Options{
		Operator: c.Operator, Fields: states.layout(), Cursor: cursor, MaxParallelism: c.MaxParallelism,
		Range: groupsOf(c), Pool: c.Pool, Clock: c.Now, Incremental: c.Incremental, Dense: states.Dense,
		Logged: states.Logged,
	}
	if restores && c.Restore.Progress != nil {
		c.Restore.Progress.Begin()
		defer c.Restore.Progress.End()
		options.OnRestore = c.Restore.Progress.Step
	}
	s, err := newStore(c, keys, &options)
	if err != nil {
		return s, err
	}
	if !restores {
		return s, scheduleRewrites(c, s)
	}
	returned := false
	defer func() {
		if !returned { // A codec has panicked, and the caller never receives the store.
			s.Close()
		}
	}()
	if !options.Filled { // Otherwise the tier consists of the snapshot's files.
		files.attach(s)
		err = c.Restore.Keyed(groupsOf(c), rawLoader{s.Core, states})
	}
	if err == nil {
		finishRestore(s, keys, c.Restore, files)
		err = scheduleRewrites(c, s)
	}
	returned = true
	return s, err
}

// newStore creates a store and its LSM tier, if it has one. If no store results, even because
// a codec panics, newStore closes the tier: the end of the attempt waits for that.
func newStore(c *stage.Context, keys *KeyType, o *heap.Options) (s *store, err error) {
	if c.Tier == nil {
		return keys.newStore(*o)
	}
	if err := c.Tier(o); err != nil {
		return nil, fmt.Errorf("operator %q: %w", c.Operator, err)
	}
	defer func() {
		if s == nil {
			o.Tier.Close()
		}
	}()
	return keys.newStore(*o)
}

// rawLoader passes raw state to the registry instead of the store.
type rawLoader struct {
	snapshot.Loader
	states States
}

func (l rawLoader) RestoreSection(group int, st snapshot.State, count int, data []byte) error {
	if st.Kind == snapshot.RawKind && l.states.registry != nil {
		return l.states.registry.RestoreRaw(group, st, data)
	}
	return l.Loader.RestoreSection(group, st, count, data)
}

// finishRestore ends a restore. If it can, the next checkpoint adds a delta to the restored files.
func finishRestore(s *store, keys *KeyType, r *stage.Restore, files *diversion) {
	if files.hasTaken() { // A delta would not list those keys when they expire.
		files.finish()
		return
	}
	if chain := s.Chain(); chain != nil && r.Chain != nil && r.KeyFormat == keys.format {
		chain.ResumeFrom(r.Chain, r.States)
	}
}

// groupsOf returns the key groups of a subtask.
func groupsOf(c *stage.Context) keygroup.Range {
	return keygroup.RangeOf(c.Subtask, c.Parallelism, c.MaxParallelism)
}
