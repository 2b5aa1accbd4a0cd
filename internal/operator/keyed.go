package operator

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/engine/liveread"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// Keyed is the part that all operators with keyed state share. See the package comment.
type Keyed struct {
	Unkeyed
	// Cursor points to the entry of the current key. State handles are bound to it.
	Cursor entry.Cursor

	// The operator sets the following six fields no later than in DeclareStates.

	// OnTimer is called for each due timer, with the timer's key as the current key. *key is valid until the
	// next timer. The time is in milliseconds. An error is returned to the stage as it is; see FailKey.
	OnTimer func(key erased.Ref, domain entry.Domain, at int64) error
	// TimerLimit is the value of stream.TimerLimit, or 0 for the default.
	TimerLimit int64
	// Windowed is true if the operator's event timers close windows. Then the watermark is
	// restored with the state, because it decides which records are late. A record after the
	// watermark does not wait for its key's overdue timers, because it is in none of their
	// windows. TimerLimit does not apply, because such timers always come to an end.
	Windowed bool
	// Folds is true if the operator stores accumulators instead of records. It affects only speed.
	Folds bool
	// Expiry is nil unless the timers of a window operator note there which windows they remove.
	Expiry *snapshot.Expiry
	// Restorer is nil unless the operator is a Spiller that can be restored into its files. After KeepByTime, such an
	// operator adds those files to its logs and calls FitMemory.
	Restorer FileRestorer

	keys   *KeyType
	states States
	// store is main, except while the operator works on one of sideStores.
	store, main *store
	sideStores  []*SideStore
	placement   placement
	// rewriteTimer is nil unless rewriteRegularly has started it.
	rewriteTimer *time.Timer
	rewriteLoad  rewriteLoad

	batch batch
	// tick is the method tickAt, bound once. It keeps Tick small enough to be inlined.
	tick func(i int)

	// timerKey points to the key of the timer that fired last. unbound is the argument of UseKey.
	timerKey, unbound erased.Ref

	// The clock of the TTL is read again after timersToTick timers.
	timersToTick int

	// fire is the method fireTimer, bound once. domain is that of the timers that it fires.
	fire        func(at int64) error
	domain      entry.Domain
	eventTimers bool
	due         dueWatermarks
	// guard is nil for a windowed operator.
	guard *timerGuard
	// maxEventTime is the highest event time of the records of this attempt.
	maxEventTime int64
	downtime     downtimeHold
	// clock is nil unless a state has a time to live in event time.
	clock *eventClock
	// Flush publishes tallies and pairs. pairs is nil unless the operator is a join.
	tallies []*stage.Tally
	pairs   *Pairs
	// broken is the failure that has interrupted a change of the store, or nil.
	broken error
}

// Open calls DeclareStates, creates the store, and restores the keyed state, the timers and the watermark.
// It returns an error that wraps state.ErrIncompatible if the snapshot does not match the states.
func (k *Keyed) Open(c *stage.Context) (err error) {
	k.keys = k.factory.keys
	k.maxEventTime = math.MinInt64
	k.fire = k.fireTimer
	k.timerKey = k.keys.NewPadded()
	if k.states, err = k.declare(c, &k.Cursor); err != nil {
		return err
	}
	if err := k.Registry.Err(); err != nil && k.states.registry == (*cell.Registry)(k.Registry) {
		return err
	}
	k.eventTimers = slices.Contains(k.states.timers, entry.EventTime)
	if r := k.states.registry; r != nil {
		r.BindGroups(groupsOf(c), c.MaxParallelism)
	}
	k.holdExpiry()
	if k.states.hasEventTimeTTL() {
		k.clock = newEventClock(c, &k.Cursor)
	}
	k.main, err = openStore(c, k.keys, &k.Cursor, k.states, &diversion{keyed: k})
	k.store = k.main
	if err != nil {
		return err
	}
	k.tick, k.Cursor.Diverts = k.tickAt, c.Diverts()
	k.Cursor.Arena.OnFailure(k.abort)
	k.answerRecalls()
	k.rewriteRegularly()
	if !k.Windowed { // A timer of the user may set the next one without end.
		k.guard = &timerGuard{limit: k.TimerLimit, keys: k.Len, latest: math.MinInt64}
	}
	err = k.restoreWatermark()
	if k.clock != nil {
		k.clock.resume(k.Watermark)
	}
	return err
}

// abort handles a failure of the store. User code may recover the panic that follows, so abort takes
// the store away from the state handles, and makes the next step of the kit panic again.
func (k *Keyed) abort(err error) {
	k.Context.Abort(err)
	k.broken = err
	k.Cursor.P = nil
	k.batch.nextTick = k.Context.Current.Index + 1
}

// requireIntact repeats the panic of abort, because an entry may be half written.
func (k *Keyed) requireIntact() {
	if k.broken != nil {
		panic(k.broken)
	}
}

// Len returns the number of keys in memory.
func (k *Keyed) Len() int { return k.store.Len() }

// Peek implements stage.Readable.
func (k *Keyed) Peek(item liveread.Item) (any, error) {
	for i, f := range k.states.fields {
		if f.Name != item.State {
			continue
		}
		pieces, err := k.store.peek(item, i)
		if err != nil || len(pieces) == 0 {
			return nil, err
		}
		if err := item.Charge(f.PartBytes(pieces)); err != nil {
			return nil, err
		}
		return f.Decode(pieces)
	}
	return nil, nil // An operator may omit a state that it does not need in this run.
}

// eachKeyBatch is the number of keys that EachKey looks up together.
const eachKeyBatch = 256

// minShuffled is the number of keys in a key group up to which a cluster does no harm.
const minShuffled = 32

// EachKey makes each key that has state or timers the current key and calls fn with it. It
// stops at the first error, which it returns with the key. No batch may be in progress.
func (k *Keyed) EachKey(fn func(key erased.Ref) error) error { return k.eachKey(false, fn) }

// EachKeyShuffled is EachKey for keys that may fill another store. In the order of their hashes, they would cluster in
// its tables. A tier reads fastest in that order, and keeps it.
func (k *Keyed) EachKeyShuffled(fn func(key erased.Ref) error) error {
	return k.eachKey(k.Context.Tier == nil, fn)
}

// shuffle gives the same keys the same order in each run.
func (k *Keyed) shuffle(keys erased.Slice, hashes []uint32) {
	t, spare := k.keys, k.keys.New()
	rand.New(rand.NewPCG(1, 1)).Shuffle(keys.Len, func(i, j int) {
		hashes[i], hashes[j] = hashes[j], hashes[i]
		t.Set(spare, t.At(keys, i))
		t.Set(t.At(keys, i), t.At(keys, j))
		t.Set(t.At(keys, j), spare)
	})
}

func (k *Keyed) eachKey(shuffled bool, fn func(key erased.Ref) error) error {
	k.requireIntact()
	groups := groupsOf(k.Context)
	for g := groups.First; g <= groups.Last; g++ {
		keys, hashes := k.store.keys(g)
		if shuffled && keys.Len > minShuffled {
			k.shuffle(keys, hashes)
		}
		if err := k.VisitKeys(keys, hashes, fn); err != nil {
			return err
		}
	}
	return nil
}

// VisitKeys is EachKey for the given keys of the subtask, in order.
func (k *Keyed) VisitKeys(keys erased.Slice, hashes []uint32, fn func(key erased.Ref) error) error {
	for keys.Len > 0 {
		n, err := k.visit(k.keys.Sub(keys, 0, min(keys.Len, eachKeyBatch)), hashes, fn)
		if err != nil {
			return err
		}
		keys, hashes = k.keys.Sub(keys, n, keys.Len), hashes[n:]
	}
	return nil
}

// visit calls fn with the first n keys.
func (k *Keyed) visit(keys erased.Slice, hashes []uint32, fn func(key erased.Ref) error) (n int, err error) {
	caller := k.running
	if k.clock != nil {
		k.clock.showWatermark(k.maxEventTime)
	}
	n = k.bind(keys, hashes)
	for i := range n {
		k.requireIntact()
		k.Seek(i)
		if err = fn(k.keys.At(keys, i)); err != nil {
			err = k.withKey(err)
			break
		}
	}
	k.EndBatch()
	k.running = caller
	return n, err
}

// EndVisit ends the batch of an EachKey that a panic of its function has interrupted, if there is one.
// An operator calls EndVisit before it continues after user code that may have called EachKey.
func (k *Keyed) EndVisit() {
	k.requireIntact()
	if k.running == keyedCode {
		k.EndBatch()
		k.running = unkeyedCode
	}
}

// Key implements stage.PanicContext. A key is data, so its control characters are escaped.
func (k *Keyed) Key() string {
	if k.timerKey.IsNil() { // The operator has not been opened.
		return ""
	}
	return printable.Line(fmt.Sprint(k.CurrentKey()))
}

// CurrentKey returns the current key, or else the key of the last timer.
func (k *Keyed) CurrentKey() any {
	key := k.timerKey
	if k.Cursor.P != nil {
		key = k.keys.New()
		k.store.cursor.P = k.Cursor.P
		k.store.loadKey(key)
	} else if !k.unbound.IsNil() {
		key = k.unbound
	}
	return k.keys.Value(key)
}

// LoadKey returns the address of a copy of the current entry's key. It is valid until the next call or timer.
func (k *Keyed) LoadKey() erased.Ref {
	k.store.loadKey(k.timerKey)
	return k.timerKey
}

// Keys returns the type of the keys. The operator must have been opened.
func (k *Keyed) Keys() *erased.Type { return k.keys.Type }

// FailKey wraps an error with the operator's id, the subtask and the current key.
func (k *Keyed) FailKey(err error) error { return k.Fail(k.withKey(err)) }

func (k *Keyed) withKey(err error) error {
	return fmt.Errorf("key %s: %w", k.Context.ShowKey(k.Key()), err)
}

// Snapshot freezes the keyed state and the timers, and adds the watermark.
func (k *Keyed) Snapshot(b *stage.Barrier) (stage.Part, error) {
	if err := k.rewrite(); err != nil {
		return stage.Part{}, err
	}
	if err := k.placeAtBarrier(b); err != nil {
		return stage.Part{}, err
	}
	var raw []cell.RawPart
	if r := k.states.registry; r != nil {
		raw = r.FreezeRaw()
	}
	keyed := newKeyedPart(k.store, k.keys.format, raw)
	k.addByTime(keyed.Frozen)
	part := stage.Part{Keyed: keyed, Unkeyed: snapshot.Unkeyed{MaxEventTime: k.storedMaxEventTime()}}
	part.Downtimes = k.storedDowntimes()
	if k.eventTimers {
		part.Watermark, part.Interrupted = k.storedWatermark(), k.due.overdue()
	}
	if k.clock != nil {
		part.ExpiredUntil = k.clock.storedHorizon()
	}
	if k.clock != nil && !k.Windowed { // A record that is late now must be late after a restore too.
		k.StoreVisibleWatermark(&part)
	}
	return part, nil
}

// CheckpointComplete implements stage.Operator. It frees the memory of the snapshot and of past peaks, which an
// operator without input would keep.
func (k *Keyed) CheckpointComplete(int64) error {
	k.main.Tidy()
	for _, t := range k.sideStores {
		t.store.Tidy()
	}
	return nil
}

// Close releases the store. It may be called after a failed Open.
func (k *Keyed) Close() error { return k.CloseAfter(func() error { return nil }) }

// CloseAfter calls f without a current key and then releases the store, even if f panics.
func (k *Keyed) CloseAfter(f func() error) error {
	k.Cursor.P = nil // A failure leaves its key current.
	if k.rewriteTimer != nil {
		k.rewriteTimer.Stop()
	}
	for _, t := range k.sideStores {
		defer t.store.Close()
	}
	if k.main != nil {
		defer k.main.Close()
	}
	return f()
}
