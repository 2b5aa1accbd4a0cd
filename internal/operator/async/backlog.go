package async

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/encoding/errorcopy"
	"github.com/weirstream/weir/internal/engine/liveread"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/state"
)

// The keyed states of a backlog. docs/internals/format/async.md describes them.
const (
	waitingState = "waiting"
	extentState  = "backlog"
	failureState = "last-failure"
)

// position is the key of a record in the map of its backlog. The times are in milliseconds. They are part of the key so
// that the values have the type of the records, to which stream.RecordCodec and stream.MigrateRecords apply.
type position struct{ Seq, Arrived, EventTime int64 }

// extent describes the backlog of a key. Next is the Seq of the next record, and Since the arrival of the first.
type extent struct{ Records, Next, Since int64 }

// lastFailure is the last failed call of a key. Attempts counts the calls for the first record of the backlog, and is 0
// if the call was for an earlier record. Error and Causes are the fields of an errorcopy.Error. Causes is empty if the
// service has answered a later call.
type lastFailure struct {
	Attempts int64
	Error    string
	Causes   []string
}

// An error can quote a whole response, and each waiting key stores one. These bounds keep it below 3 kB, and leave room
// for the short errors that errors.Is looks for.
const (
	maxErrorBytes = 1000
	maxCauseBytes = 200
	maxCauses     = 10
)

// newLastFailure returns the stored form of an error, without the secrets in URLs.
func newLastFailure(attempts int, err error) lastFailure {
	f := lastFailure{Attempts: int64(attempts), Error: printable.Head(redact.Message(err.Error()), maxErrorBytes)}
	if copied, tooMany := errorcopy.Of(err); tooMany == nil {
		unfit := func(cause string) bool { return len(cause) > maxCauseBytes || redact.Message(cause) != cause }
		causes := slices.DeleteFunc(copied.Causes, unfit)
		f.Causes = causes[max(len(causes)-maxCauses, 0):]
	}
	if errors.Is(err, ErrTimeout) && !f.timedOut() { // The bounds have removed that cause.
		timeout, _ := errorcopy.Of(ErrTimeout)
		f.Causes = append(timeout.Causes, f.Causes[min(len(f.Causes), 1):]...)
	}
	return f
}

func (f lastFailure) err() error { return &errorcopy.Error{Message: f.Error, Causes: f.Causes} }

// timedOut reports whether the last call of the key has timed out.
func (f lastFailure) timedOut() bool { return errors.Is(f.err(), ErrTimeout) }

// backlog holds the waiting records of all keys of a subtask. Unless a method takes a Key, it applies to the current
// key. A key has an extent, a failure and one timer exactly while it has records.
type backlog struct {
	kit  *operator.Keyed
	spec *spec
	// A map is the collection of which an incremental checkpoint stores only the changes.
	waiting cell.UntypedMap
	extent  state.Value[extent]
	failure state.Value[lastFailure]

	keys, records int64
	oldest        oldestKeys
	// lastError is the newest lastFailure.Error of any key.
	lastError string
	// changed is set by each change that the metrics show.
	changed bool

	// one and encoded hold the key that is looked up.
	one     operator.KeyList
	encoded []byte
}

func (b *backlog) declare(kit *operator.Keyed, s *spec, r *state.Registry) {
	b.kit, b.spec, b.oldest = kit, s, newOldestKeys(s.config.Later.Within)
	b.waiting = cell.MapIn[position]((*cell.Registry)(r), waitingState, s.in, cell.Collect(s.recordOptions))
	b.extent = state.ValueIn[extent](r, extentState)
	b.failure = state.ValueIn[lastFailure](r, failureState)
	state.ProcessingTimers(r)
}

// countRestored derives the figures from the restored state, and calls visit with each key and the arrival of its first
// record. It reads no record.
func (b *backlog) countRestored(visit func(key Key, since int64) error) error {
	field := b.kit.Field(extentState)
	return b.kit.EachStored(field, func(key erased.Ref, hash uint32, value []byte) error {
		decoded, err := field.Decode([][]byte{value})
		if err != nil {
			return err
		}
		e := decoded.(extent)
		b.keys++
		b.records += e.Records
		restored := b.keyOf(key, hash)
		b.oldest.add(restored, e.Since)
		return visit(restored, e.Since)
	})
}

func (b *backlog) keyOf(key erased.Ref, hash uint32) Key {
	b.encoded = b.kit.AppendKey(b.encoded[:0], key)
	return Key{Hash: hash, Encoded: string(b.encoded)}
}

// decode sets b.one to a key.
func (b *backlog) decode(key Key) error {
	b.kit.Resize(&b.one, 1)
	b.encoded = append(b.encoded[:0], key.Encoded...)
	return b.kit.DecodeKey(&b.one, 0, key.Hash, b.encoded)
}

// with calls do while key is the current key.
func (b *backlog) with(key Key, do func() error) error {
	if err := b.decode(key); err != nil {
		return err
	}
	return b.kit.VisitKeys(b.one.Keys, b.one.Hashes, func(erased.Ref) error { return do() })
}

// exists reports whether the key has waiting records.
func (b *backlog) exists() bool { return b.waiting.Len() > 0 }

// push appends the record of a call.
func (b *backlog) push(c *call) error {
	e, err := b.extent.Get()
	if err != nil {
		return err
	}
	in, _, at := c.record.(item).parts()
	if err := b.waiting.Put(erased.RefTo(&position{e.Next, at.arrived, at.event}), in); err != nil {
		return fmt.Errorf("storing the record until its retry: %w", err)
	}
	if e.Records == 0 {
		e.Since = at.arrived
		b.keys++
		b.oldest.add(c.key, e.Since)
	}
	e.Records++
	e.Next++
	b.records++
	b.changed = true
	return b.extent.Set(e)
}

var errNoRecord = errors.New("the state is corrupt: the key has a backlog without records")

// first returns a copy of the first record.
func (b *backlog) first() (r item, at position, err error) {
	v, found := b.spec.in.New(), false
	err = b.waiting.Each(nil, erased.RefTo(&at), v, func() bool {
		r, found = b.spec.newItem(v, times{at.EventTime, at.Arrived}, b.kit.Context.Diverts()), true
		return false
	})
	if err == nil && !found {
		err = errNoRecord
	}
	return r, at, err
}

// pop removes the first record, which is at a position. It returns the next record, or nil.
func (b *backlog) pop(key Key, at position) (next item, nextAt position, err error) {
	e, err := b.extent.Get()
	if err != nil {
		return nil, nextAt, err
	}
	if err := b.waiting.Remove(erased.RefTo(&at)); err != nil {
		return nil, nextAt, err
	}
	b.oldest.remove(key, e.Since)
	b.records--
	b.changed = true
	e.Records--
	if e.Records == 0 {
		b.keys--
		b.deleteTimer()
		return nil, nextAt, errors.Join(b.extent.Clear(), b.failure.Clear())
	}
	if next, nextAt, err = b.first(); err != nil {
		return nil, nextAt, err
	}
	e.Since = nextAt.Arrived
	b.oldest.add(key, e.Since)
	return next, nextAt, b.extent.Set(e)
}

// noteFailure stores the error of a call. attempts is lastFailure.Attempts.
func (b *backlog) noteFailure(key Key, attempts int, cause error) error {
	e, err := b.extent.Get()
	if err != nil {
		return err
	}
	f := newLastFailure(attempts, cause)
	b.oldest.offer(key, e.Since)
	b.lastError, b.changed = f.Error, true
	return b.failure.Set(f)
}

// resetAttempts notes that the first record has had no call, and returns the last failure.
func (b *backlog) resetAttempts() (lastFailure, error) {
	f, err := b.failure.Get()
	if err != nil || f.Attempts == 0 {
		return f, err
	}
	f.Attempts = 0
	return f, b.failure.Set(f)
}

// noteAnswer notes that the service has answered the call for the previous record.
func (b *backlog) noteAnswer() error {
	f, err := b.failure.Get()
	if noted := f.Attempts == 0 && len(f.Causes) == 0; err != nil || noted {
		return err
	}
	return b.failure.Set(lastFailure{Error: f.Error})
}

// setTimer replaces the timer.
func (b *backlog) setTimer(at int64) {
	b.deleteTimer()
	b.kit.SetTimer(entry.ProcessingTime, at)
}

func (b *backlog) deleteTimer() {
	if at, ok := b.kit.NextTimer(entry.ProcessingTime); ok {
		b.kit.Cursor.Timers.Delete(entry.ProcessingTime, at)
	}
}

// oldestFailure returns the arrival of the oldest record, its key as text, and the last error of that key. If the key
// is not known, name is nil. No key may be current, and a record must wait.
func (b *backlog) oldestFailure() (since int64, name *string, cause string, err error) {
	since, key := b.oldest.first()
	if key == nil {
		return since, nil, b.lastError, nil
	}
	item, err := b.itemOf(*key)
	if err != nil {
		return 0, nil, "", err
	}
	name = new(printable.Value(item.Key))
	f, err := b.storedFailure(*key)
	return since, name, f.Error, err
}

// storedFailure returns the last failure of a key, without marking the key as changed. No key may be current.
func (b *backlog) storedFailure(key Key) (lastFailure, error) {
	item, err := b.itemOf(key)
	if err != nil {
		return lastFailure{}, err
	}
	item.State = failureState
	stored, err := b.kit.Peek(item)
	f, _ := stored.(lastFailure)
	return f, err
}

// storedTimer is storedFailure for the time of the timer.
func (b *backlog) storedTimer(key Key) (at int64, err error) {
	item, err := b.itemOf(key)
	if err != nil {
		return 0, err
	}
	return b.kit.PeekTimer(item, entry.ProcessingTime)
}

// itemOf returns a read of a key, without a limit on its memory. It is valid until the next key is encoded or decoded.
func (b *backlog) itemOf(key Key) (liveread.Item, error) {
	if err := b.decode(key); err != nil {
		return liveread.Item{}, err
	}
	keys := b.kit.Keys()
	admit := func(int) error { return nil }
	return liveread.Item{Key: keys.Value(keys.At(b.one.Keys, 0)), Hash: key.Hash, Admit: admit, Charge: admit}, nil
}
