package operator

import (
	"fmt"
	"math"
	"reflect"
	"slices"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/engine/liveread"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/internal/state/memory"
	"github.com/weirstream/weir/state"
)

// KeyedConfig is what a keyed operator supplies to the kit.
type KeyedConfig[K comparable] struct {
	// States must equal those of the operator's factory, and be bound to Keyed.Cursor.
	States States
	// OnTimer is called for each due timer, with the timer's key as the current key. The time
	// is in milliseconds. An error is returned to the stage as it is; see Keyed.FailKey.
	OnTimer func(key K, domain entry.Domain, at int64) error
	// TimerLimit is the value of stream.TimerLimit, or 0 for the default.
	TimerLimit int64
	// Windowed is true if the operator's event timers close windows. Then the watermark is
	// restored with the state, because it decides which records are late. A record after the
	// watermark does not wait for its key's overdue timers, because it is in none of their
	// windows. TimerLimit does not apply, because such timers always come to an end.
	Windowed bool
	// Folds is true if the operator stores accumulators instead of records. It affects only speed.
	Folds bool
}

// Keyed is the part that all operators with keyed state share. See the package comment.
type Keyed[K comparable] struct {
	Base
	// Cursor points to the entry of the current key. State handles are bound to it.
	Cursor entry.Cursor
	// Watermark is the operator's event time in milliseconds, math.MinInt64 before the first
	// watermark. During an event timer of an operator without windows, it is the watermark
	// that made the timer due. Operators only read it.
	Watermark int64

	config KeyedConfig[K]
	store  *heap.Store[K]

	batch batch[K]
	// tick is the method tickAt, bound once. It keeps Tick small enough to be inlined.
	tick func(i int)

	// timerKey is the key of the timer that fired last.
	timerKey K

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
	// broken is the failure that has interrupted a change of the store, or nil.
	broken error
}

func (k *Keyed[K]) keyed() *Keyed[K] { return k }

// Open sets k.Context and the initial watermark. An operator overrides it, and calls
// OpenKeyed once its states are bound.
func (k *Keyed[K]) Open(c *stage.Context) error {
	k.Watermark, k.maxEventTime = math.MinInt64, math.MinInt64
	return k.Base.Open(c)
}

// OpenKeyed creates the store and restores the keyed state, the timers and the watermark. It
// returns an error that wraps state.ErrIncompatible if the snapshot does not match the states.
func (k *Keyed[K]) OpenKeyed(c *stage.Context, config KeyedConfig[K]) (err error) {
	if err := k.Open(c); err != nil {
		return err
	}
	k.config, k.fire = config, k.fireTimer
	k.batch.keyOffsets = memory.StringOffsets(reflect.TypeFor[K]())
	k.eventTimers = slices.Contains(config.States.timers, entry.EventTime)
	if r := config.States.registry; r != nil {
		r.BindGroups(groupsOf(c), c.MaxParallelism)
	}
	if k.store, err = openStore[K](c, &k.Cursor, config.States); err != nil {
		return err
	}
	k.tick, k.Cursor.Diverts = k.tickAt, c.Diverts()
	k.Cursor.Arena.OnFailure(k.abort)
	if !config.Windowed {
		k.guard = &timerGuard{limit: config.TimerLimit, keys: k.Len, latest: math.MinInt64}
	}
	return k.restoreWatermark()
}

// abort handles a failure of the store. User code may recover the panic that follows, so abort takes
// the store away from the state handles, and makes the next step of the kit panic again.
func (k *Keyed[K]) abort(err error) {
	k.Context.Abort(err)
	k.broken, k.Cursor.P, k.batch.nextTick = err, nil, k.Context.Current.Index+1
}

func (k *Keyed[K]) requireIntact() {
	if k.broken != nil {
		panic(k.broken)
	}
}

// Len returns the number of keys in memory.
func (k *Keyed[K]) Len() int { return k.store.Len() }

// Peek implements stage.Readable.
func (k *Keyed[K]) Peek(item liveread.Item) (any, error) {
	for i, f := range k.config.States.fields {
		if f.Name != item.State {
			continue
		}
		pieces, err := k.store.Peek(item.Key.(K), item.Hash, i, item.Admit)
		if err != nil || len(pieces) == 0 {
			return nil, err
		}
		return f.Decode(pieces)
	}
	return nil, nil // An operator may omit a state that it does not need in this run.
}

// eachKeyBatch is the number of keys that EachKey looks up together.
const eachKeyBatch = 256

// EachKey makes each key that has state or timers the current key and calls fn with it. It
// stops at the first error, which it returns with the key. No batch may be in progress.
func (k *Keyed[K]) EachKey(fn func(K) error) error {
	k.requireIntact()
	groups := groupsOf(k.Context)
	for g := groups.First; g <= groups.Last; g++ {
		keys, hashes := k.store.Keys(g)
		if err := k.VisitKeys(keys, hashes, fn); err != nil {
			return err
		}
	}
	return nil
}

// VisitKeys is EachKey for the given keys of the subtask, in order.
func (k *Keyed[K]) VisitKeys(keys []K, hashes []uint32, fn func(K) error) error {
	for len(keys) > 0 {
		n, err := k.visit(keys[:min(len(keys), eachKeyBatch)], hashes, fn)
		if err != nil {
			return err
		}
		keys, hashes = keys[n:], hashes[n:]
	}
	return nil
}

// visit calls fn with the first n keys.
func (k *Keyed[K]) visit(keys []K, hashes []uint32, fn func(K) error) (n int, err error) {
	caller := k.running
	n = k.bind(keys, hashes)
	for i, key := range keys[:n] {
		k.requireIntact()
		k.Seek(i)
		if err = fn(key); err != nil {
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
func (k *Keyed[K]) EndVisit() {
	if k.requireIntact(); k.running == keyedCode {
		k.EndBatch()
		k.running = unkeyedCode
	}
}

// Key implements stage.PanicContext. A key is data, so its control characters are escaped.
func (k *Keyed[K]) Key() string {
	key := k.timerKey
	if k.Cursor.P != nil {
		key = k.store.Key()
	}
	return printable.Line(fmt.Sprint(key))
}

// FailKey wraps an error with the operator's id, the subtask and the current key.
func (k *Keyed[K]) FailKey(err error) error { return k.Fail(k.withKey(err)) }

func (k *Keyed[K]) withKey(err error) error {
	return fmt.Errorf("key %s: %w", printable.Value(k.Key()), err)
}

// Snapshot freezes the keyed state and the timers, and adds the watermark.
func (k *Keyed[K]) Snapshot(*stage.Barrier) (stage.Part, error) {
	var raw []state.RawPart
	if r := k.config.States.registry; r != nil {
		raw = r.FreezeRaw()
	}
	part := stage.Part{Keyed: newKeyedPart(k.store, raw), MaxEventTime: k.storedMaxEventTime()}
	if k.eventTimers {
		part.Watermark, part.Interrupted = k.storedWatermark(), k.due.overdue()
	}
	return part, nil
}

// Close releases the store. It may be called after a failed Open.
func (k *Keyed[K]) Close() error { return k.CloseAfter(func() error { return nil }) }

// CloseAfter calls f without a current key and then releases the store, even if f panics.
func (k *Keyed[K]) CloseAfter(f func() error) error {
	k.Cursor.P = nil // A failure leaves its key current.
	if k.store != nil {
		defer k.store.Close()
	}
	return f()
}
