package stage

import (
	"time"

	"github.com/weirstream/weir/internal/base/printable"
)

// PairsCounter counts the pairs that a join has found.
const PairsCounter = "joinPairsFound"

// PartnerSearch is the progress of a join's subtask that has found no pair yet. A published value does not change.
//
// No subtask can judge alone whether the join finds nothing, because the matching keys may belong to another. The host
// therefore combines the searches of all subtasks.
//
// A position is an event time, or a processing time if the join does not work in event time.
//
// A join has had the time to find a pair when its inputs have ended, or when after the first record of each input:
//
//   - in an interval join, the watermark has passed the interval;
//   - in a temporal join, a record has found no version;
//   - in a window join, a window has ended;
//   - in a latest join, table.Enrich or a join of tables, the initial load has ended, and the wait of
//     stream.WaitForValue, but at most a minute, has passed.
type PartnerSearch struct {
	// First describes the first record of each input.
	First [2]FirstRecord
	// Searched is the position up to which records can no longer find a partner.
	Searched int64
	// Wait is how long the records at Searched may still wait for a partner, by the wall clock.
	Wait time.Duration `json:",omitzero"`
	// Ended is true once both inputs have ended.
	Ended bool `json:",omitzero"`
}

// FirstRecord is the first record of one input of a join.
type FirstRecord struct {
	// Seen is false if the input has delivered nothing.
	Seen bool
	// Key is nil unless Seen is true.
	Key      *KeyText `json:",omitzero"`
	Position int64
}

// KeyText is a key for a warning. It is data of the user, so it may appear in the log with graph.Failures.LogContent,
// but never in the status or in a metric.
// It is formatted only on demand, so that a join with pairs does not call the key's method String.
type KeyText struct {
	// key is nil if the text has come from another process.
	key  any
	text string
}

// NewKeyText returns the text of a key, which must not change.
func NewKeyText(key any) *KeyText { return &KeyText{key: key} }

func (k *KeyText) String() string {
	if k.key == nil {
		return k.text
	}
	return printable.Value(k.key)
}

// MarshalText implements encoding.TextMarshaler.
func (k *KeyText) MarshalText() ([]byte, error) { return []byte(k.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (k *KeyText) UnmarshalText(text []byte) error {
	*k = KeyText{text: string(text)}
	return nil
}
