package state

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/state/cell"
)

// Option configures a state when it is declared.
type Option func(*options)

// options is not an alias, because the signature of Option must not mention an internal type.
type options cell.Target

func (o *options) core() *cell.Options { return (*cell.Target)(o).Options() }

// collect applies the options. If it were inlined, each job would compile the generic function again.
//
//go:noinline
func collect(opts []Option) cell.Options { return cell.Collect(opts) }

// Codec sets the codec for the state's values, list elements or map values, in place of the default
// representation that the package comment describes. Every access then encodes or decodes, even for
// a T that would be stored inline by default.
func Codec[T any](c codec.Codec[T]) Option {
	return func(o *options) { o.core().Codec = anycodec.Of(c).InState() }
}

// KeyCodec sets the codec for the keys of a map state. Equal keys must have equal encodings. It is
// required for key types that contain pointers or interfaces.
func KeyCodec[K comparable](c codec.Codec[K]) Option {
	return func(o *options) { o.core().KeyCodec = anycodec.Of(c) }
}

// TTLOption configures the clock of a time to live, when it restarts, whether expired values are
// visible, or how they are removed.
type TTLOption interface{ apply(*cell.TTL) error }

type ttlMode int

const (
	// OnCreateAndWrite counts the time to live from the last write. It is the default.
	OnCreateAndWrite ttlMode = iota
	// OnReadAndWrite counts it from the last read or write. Len is not a read.
	OnReadAndWrite
	// NeverReturnExpired hides expired values even while they are still stored. It is the default.
	NeverReturnExpired
	// ReturnExpiredIfNotCleanedUp lets a read return an expired value that is
	// still stored, once: the read removes it. The background cleanup of such state has the fixed rate
	// of CleanupIncremental, which may not keep up in the lsm backend if keys do not repeat.
	ReturnExpiredIfNotCleanedUp
	// DisableCleanupInBackground keeps expired values until they are read or a snapshot is
	// restored. A value that is never read again uses memory indefinitely.
	DisableCleanupInBackground
	// InEventTime measures the time to live in event time instead of on the wall clock. A replay then
	// gives the results of the live job, and downtime expires nothing.
	//
	// A write gives a value the time of the current record or event timer, unless the value already has
	// a later time. A record or timer at time t does not see a value whose time plus the time to live is
	// at or before t. A record behind the watermark does not see what has expired at the watermark
	// either, but it does see its own writes. Calls without an event time, such as processing timers,
	// use the watermark. Only the watermark removes values, and the final watermark removes none.
	//
	// The stream needs watermarks, and a record without an event time is a bad record. The option
	// excludes ReturnExpiredIfNotCleanedUp.
	InEventTime
)

func (m ttlMode) apply(t *cell.TTL) error {
	switch m {
	case OnCreateAndWrite, OnReadAndWrite:
		t.OnRead = m == OnReadAndWrite
	case NeverReturnExpired, ReturnExpiredIfNotCleanedUp:
		t.Lenient = m == ReturnExpiredIfNotCleanedUp
	case DisableCleanupInBackground:
		t.Sweep = 0
	case InEventTime:
		t.EventTime = true
	default:
		return fmt.Errorf("unknown TTL option %d", int(m))
	}
	return nil
}

// CleanupIncremental sets the lowest rate of the background cleanup: the number of slots of the key table
// that are checked for expired values per record, from 1 to 1,000. The default is 4. At the default, a full
// pass over a large table takes about as many records as the table has keys; doubling n halves that. In
// the lsm backend, n/4 keys on local disk are checked, and at least one; while none of them has expired,
// the check pauses for up to 1/64 of the TTL at a time. The largest n of an operator's states applies to
// all of them.
//
// The cleanup goes faster by itself while more than about a quarter of what it checks has expired, so few
// jobs need this option. State with ReturnExpiredIfNotCleanedUp is cleaned up at exactly this rate.
func CleanupIncremental(n int) TTLOption { return cleanup(n) }

type cleanup int

const (
	defaultCleanup cleanup = 4
	maxCleanup     cleanup = 1000
)

func (n cleanup) apply(t *cell.TTL) error {
	if n < 1 || n > maxCleanup {
		return fmt.Errorf("CleanupIncremental(%d) is out of range; give 1 to %d, or DisableCleanupInBackground", int(n), int(maxCleanup))
	}
	t.Sweep = int(n)
	return nil
}

var errLenientInEventTime = errors.New("with ReturnExpiredIfNotCleanedUp, results would depend on when the cleanup runs, " +
	"which InEventTime rules out; remove one of the two options")

// TTL gives the state a time to live of d, which must be at least a millisecond. A value expires
// when its last access was d or longer ago, in milliseconds of the wall clock or, with
// InEventTime, of event time. Each value, list element and map entry expires separately. Expired values
// are removed when they are read and in the background.
// They are omitted from snapshots, unless the snapshot shares the files of the lsm backend.
//
// On the wall clock, the time during which the job was down counts only once the overdue timers have
// fired and the backlog of the start has been read; see connector.BacklogReporter.
//
// A time to live may be changed, enabled or disabled between runs of a job. When it is enabled, the
// time of existing values starts at the restore, or with InEventTime at the highest event time of the
// operator's records. It may change from the wall clock to event time, but not back.
func TTL(d time.Duration, opts ...TTLOption) Option {
	return func(target *options) {
		o := target.core()
		o.TTL = cell.TTL{Millis: d.Milliseconds(), Sweep: int(defaultCleanup)}
		if o.TTL.Millis < 1 {
			o.Err = fmt.Errorf("a time to live of %v is too short; give at least a millisecond", d)
		}
		for _, opt := range opts {
			if err := opt.apply(&o.TTL); err != nil {
				o.Err = err
			}
		}
		if o.TTL.EventTime && o.TTL.Lenient {
			o.Err = errLenientInEventTime
		}
	}
}
