package parity

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/window"
)

// sessionSpec is in milliseconds. If Gap is 0, the gap of a record is its value plus one.
type sessionSpec struct{ Gap, Lateness int64 }

func sessionCase(r *rand.Rand, i int) testCase {
	var spec sessionSpec
	if i%2 == 0 {
		spec.Gap = 1 + r.Int64N(8)
	}
	if i%4 < 2 {
		spec.Lateness = 1 + r.Int64N(8)
	}
	actions := randomActions(r, 50, 2, 1, 1+r.IntN(5))
	for i := range actions {
		for spec.Gap == 0 && repeatsSession(actions[i], actions[:i]) {
			actions[i].Record.Value++
		}
	}
	return testCase{Operator: "sessions", Spec: spec, Actions: actions, compare: func(t *testing.T, flink []output) (_, _ []output) {
		return runSessions(t, spec, actions), flink
	}}
}

// repeatsSession reports whether the window of a record with its own gap may equal a session that was
// merged from different windows. Flink then loses the earlier records of that session, so the cases
// have no such record; see lostRecordsCase.
func repeatsSession(a action, earlier []action) bool {
	if a.Record == nil {
		return false
	}
	end := func(a action) int64 { return a.Time + int64(a.Record.Value) + 1 }
	var sameStart, sameEnd, smaller bool
	for _, e := range earlier {
		if e.Record != nil && e.Record.Key == a.Record.Key && a.Time <= e.Time && end(e) <= end(a) {
			sameStart, sameEnd = sameStart || e.Time == a.Time, sameEnd || end(e) == end(a)
			smaller = smaller || e.Time != a.Time || end(e) != end(a)
		}
	}
	return sameStart && sameEnd && smaller
}

// lostRecordsCase checks that the reason for repeatsSession still holds. The records have the windows
// [10, 12), [11, 15) and [10, 15), and Flink's session has only the last record.
func lostRecordsCase(*rand.Rand, int) testCase {
	actions := []action{
		{Time: 10, Record: &event{ID: 0, Value: 1}}, {Time: 11, Record: &event{ID: 1, Value: 3}},
		{Time: 10, Record: &event{ID: 2, Value: 4}}, {Time: 100},
	}
	return testCase{Operator: "sessions", Spec: sessionSpec{}, Actions: actions, compare: func(t *testing.T, flink []output) (_, _ []output) {
		if weir, flink := mainTexts(runSessions(t, sessionSpec{}, actions)), mainTexts(flink); weir != "0 10 15 7" || flink != "0 10 15 4" {
			t.Errorf("Weir gives %q and Flink %q", weir, flink)
		}
		return nil, nil
	}}
}

// touchingSessionsCase checks the difference in the watermark. The records are in order and one gap apart, and the
// watermark between them makes two sessions in Flink.
func touchingSessionsCase(*rand.Rand, int) testCase {
	spec := sessionSpec{Gap: 5}
	actionsWith := func(watermark int64) []action {
		return []action{{Time: 10, Record: &event{ID: 0}}, {Time: watermark}, {Time: 15, Record: &event{ID: 1}}, {Time: 100}}
	}
	return testCase{Operator: "sessions", Spec: spec, Actions: actionsWith(14), compare: func(t *testing.T, flink []output) (_, _ []output) {
		weir := runSessions(t, spec, actionsWith(13)) // runSessions makes this the watermark 14.
		if weir, flink := mainTexts(weir), mainTexts(flink); weir != "0 10 20 3" || flink != "0 10 15 1, 0 15 20 2" {
			t.Errorf("Weir gives %q and Flink %q", weir, flink)
		}
		return nil, nil
	}}
}

func runSessions(t *testing.T, spec sessionSpec, actions []action) (outputs []output) {
	sessions := window.SessionBy(func(e event) time.Duration { return millis(int64(e.Value) + 1) })
	if spec.Gap > 0 {
		sessions = window.Session(millis(spec.Gap))
	}
	// The sum has a bit for each record of the session.
	ids := agg.Sum(func(e event) int64 { return 1 << e.ID })
	h := streamtest.New(t, func(in stream.Stream[event]) stream.Stream[string] {
		return stream.Aggregate(stream.KeyBy(in, keyOf), "sessions", sessions, ids, func(key int, w window.Span, ids int64) string {
			return fmt.Sprintf("%d %d %d %x", key, w.Start, w.End, ids)
		}, stream.AllowedLateness(millis(spec.Lateness)), stream.LateTo(lateTag))
	})
	late := streamtest.Side(h, lateTag)
	for i, a := range actions {
		if a.Record == nil && a.Time < math.MaxInt64 {
			a.Time++ // Weir completes a session a millisecond after Flink; see touchingSessionsCase.
		}
		apply(h, a)
		outputs = take(take(outputs, i, "main", h.Output, itself), i, "late", late, idOf)
	}
	return outputs
}
