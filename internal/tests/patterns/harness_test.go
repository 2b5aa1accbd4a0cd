package patterns

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testutil/patterntest"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

type (
	event = patterntest.Event
	match = pattern.Match[event]
)

var (
	lateTag     = stream.NewTag[event]("late")
	timedOutTag = stream.NewTag[match]("timed out")
)

// The kinds of records are written as the letters a, b, c and x.
const letters = "abcx"

func isA(e event) bool { return e.Kind == 0 }
func isB(e event) bool { return e.Kind == 1 }
func isC(e event) bool { return e.Kind == 2 }

func at(millis int64) time.Time { return time.UnixMilli(millis) }

func withTime(text string, at time.Time) string { return fmt.Sprintf("%s @%d", text, at.UnixMilli()) }

// firstID returns the id of the first record in the text of a match.
func firstID(text string) string { return strings.Fields(text)[0][1:] }

func matched(in stream.Stream[event], p pattern.Pattern[event], opts ...stream.Option) stream.Stream[string] {
	return stream.Match(stream.KeyBy(in, func(e event) int { return e.Key }), "match", p,
		func(_ int, m match) string { return patterntest.Text(m) }, opts...)
}

// harness runs a pattern with its side outputs.
type harness struct {
	*streamtest.Harness[event, string]
	t    *testing.T
	late *streamtest.Output[event]
	// timedOut is nil if the timeouts are not captured.
	timedOut *streamtest.Output[match]
}

func newHarness(t *testing.T, p pattern.Pattern[event], timeouts bool, opts ...streamtest.Option) *harness {
	options := []stream.Option{stream.LateTo(lateTag)}
	if timeouts {
		options = append(options, stream.TimedOutTo(timedOutTag))
	}
	h := &harness{t: t, Harness: streamtest.New(t, func(in stream.Stream[event]) stream.Stream[string] {
		return matched(in, p, options...)
	}, opts...)}
	h.late = streamtest.Side(h.Harness, lateTag)
	if timeouts {
		h.timedOut = streamtest.Side(h.Harness, timedOutTag)
	}
	return h
}

// push sends a record of key 0 for each letter. Their times start at first and are also their ids.
func (h *harness) push(first int, kinds string) {
	for i, kind := range kinds {
		h.PushAt(at(int64(first+i)), event{ID: first + i, Kind: strings.IndexRune(letters, kind)})
	}
}

func (h *harness) takeMatches() (texts []string) {
	for _, r := range h.TakeRecords() {
		texts = append(texts, withTime(r.Value, r.Time))
	}
	return texts
}

func (h *harness) takeTimedOut() (texts []string) {
	if h.timedOut == nil {
		return nil
	}
	for _, r := range h.timedOut.TakeRecords() {
		texts = append(texts, withTime(patterntest.Text(r.Value), r.Time))
	}
	return texts
}

func (h *harness) takeLate() (ids []int) {
	for _, e := range h.late.Take() {
		ids = append(ids, e.ID)
	}
	return ids
}

var states = []string{
	"partial matches", "held matches", "captures", "record uses", "waiting records", "matched until", "captured records",
}

// largeStates are the states of a key with many partial matches.
var largeStates = []string{"groups", "group members", "passes", "runs"}

func (h *harness) expectNoState() {
	h.t.Helper()
	for _, name := range slices.Concat(states, largeStates) {
		if keys := streamtest.Keys[int](h.Harness, name); len(keys) > 0 {
			h.t.Errorf("the keys %v still have the state %q", keys, name)
		}
	}
	if timers := streamtest.Timers(h.Harness, stream.EventTime, 0); len(timers) > 0 {
		h.t.Errorf("timers remain at %v", timers)
	}
}

func equal(t *testing.T, what string, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("%s:\n got %q\nwant %q", what, got, want)
	}
}
