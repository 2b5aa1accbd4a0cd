package patterntest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// The side outputs of a Harness.
var (
	LateTag     = stream.NewTag[Event]("late")
	TimedOutTag = stream.NewTag[pattern.Match[Event]]("timed out")
)

// Letters has the letter that stands for each kind of record.
const Letters = "abcx"

// WithTime appends an event time to the text of a match, as in "a1 b5 @5".
func WithTime(text string, at time.Time) string { return fmt.Sprintf("%s @%d", text, at.UnixMilli()) }

// Matched adds the operator "match", whose results are those of Text.
func Matched(in stream.Stream[Event], p pattern.Pattern[Event], opts ...stream.Option) stream.Stream[string] {
	return stream.Match(stream.KeyBy(in, func(e Event) int { return e.Key }), "match", p,
		func(_ int, m pattern.Match[Event]) string { return Text(m) }, opts...)
}

// Harness runs a pattern with its side outputs.
type Harness struct {
	*streamtest.Harness[Event, string]
	T    *testing.T
	late *streamtest.Output[Event]
	// timedOut is nil if the timeouts are not captured.
	timedOut *streamtest.Output[pattern.Match[Event]]
}

// NewHarness returns a harness that captures the late records, and the timeouts if timeouts is true.
func NewHarness(t *testing.T, p pattern.Pattern[Event], timeouts bool, opts ...streamtest.Option) *Harness {
	return NewHarnessWith(t, p, timeouts, nil, opts...)
}

// NewHarnessWith is NewHarness with further options of the operator.
func NewHarnessWith(
	t *testing.T, p pattern.Pattern[Event], timeouts bool, more []stream.Option, opts ...streamtest.Option,
) *Harness {
	options := append([]stream.Option{stream.LateTo(LateTag)}, more...)
	if timeouts {
		options = append(options, stream.TimedOutTo(TimedOutTag))
	}
	h := &Harness{T: t, Harness: streamtest.New(t, func(in stream.Stream[Event]) stream.Stream[string] {
		return Matched(in, p, options...)
	}, opts...)}
	h.late = streamtest.Side(h.Harness, LateTag)
	if timeouts {
		h.timedOut = streamtest.Side(h.Harness, TimedOutTag)
	}
	return h
}

// PushKinds sends a record of key 0 for each letter. Their times start at first and are also their ids.
func (h *Harness) PushKinds(first int, kinds string) {
	for i, kind := range kinds {
		h.PushAt(time.UnixMilli(int64(first+i)), Event{ID: first + i, Kind: strings.IndexRune(Letters, kind)})
	}
}

// TakeMatches returns the new matches with their event times.
func (h *Harness) TakeMatches() (texts []string) {
	for _, r := range h.TakeRecords() {
		texts = append(texts, WithTime(r.Value, r.Time))
	}
	return texts
}

// TakeTimedOut returns the new timeouts with their event times.
func (h *Harness) TakeTimedOut() (texts []string) {
	if h.timedOut == nil {
		return nil
	}
	for _, r := range h.timedOut.TakeRecords() {
		texts = append(texts, WithTime(Text(r.Value), r.Time))
	}
	return texts
}

// TakeLate returns the ids of the new late records.
func (h *Harness) TakeLate() (ids []int) {
	for _, e := range h.late.Take() {
		ids = append(ids, e.ID)
	}
	return ids
}

// States are the states of every key.
var States = []string{
	"partial matches", "held matches", "captures", "record uses", "waiting records", "matched until", "captured records",
}

// LargeStates are the states of a key with many partial matches.
var LargeStates = []string{"groups", "group members", "passes", "runs"}

// ExpectNoState fails the test if any key has state, or if the key 0 has a timer.
func (h *Harness) ExpectNoState() {
	h.T.Helper()
	for _, name := range slices.Concat(States, LargeStates) {
		if keys := streamtest.Keys[int](h.Harness, name); len(keys) > 0 {
			h.T.Errorf("the keys %v still have the state %q", keys, name)
		}
	}
	if timers := streamtest.Timers(h.Harness, stream.EventTime, 0); len(timers) > 0 {
		h.T.Errorf("timers remain at %v", timers)
	}
}
