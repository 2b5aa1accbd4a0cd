//go:build long && !race

// With the race detector, Pebble checks its invariants at each read. This job reads all its state from Pebble, and
// would take minutes.

package patterns_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testutil/goldenjob"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/patterntest"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/stream"
)

// At the gate, the keys 0 to 2 have partial matches and waiting records of each pattern, and the key 7 has
// so many partial matches that they are stored in groups.
func TestGoldenPatternsResume(t *testing.T) {
	goldenjob.Resume(t, "testdata/golden/95935b5f", func(j *stream.Job, gate *jobtest.Gate) stream.Stream[string] {
		var items []jobtest.Item[event]
		for i := range 90 {
			id := i ^ 1 // Neighbors arrive in the wrong order.
			items = append(items, jobtest.R(event{Key: id % 3, ID: id, Kind: id * id / 11 % 3, Value: id % 2}, int64(id)),
				jobtest.R(event{Key: 7, ID: id, Kind: id / 89}, int64(id)))
			if i%10 == 5 {
				items = append(items, jobtest.WM[event](int64(i-2)))
			}
			if i == 58 {
				items = append(items, jobtest.Hold[event](gate))
			}
		}
		in := jobtest.Script(j, "in", items...)
		few := stream.Filter(in, func(e event) bool { return e.Key != 7 }, stream.Parallelism(1))
		many := stream.Filter(in, func(e event) bool { return e.Key == 7 }, stream.Parallelism(1))
		add := func(in stream.Stream[event], id string, p pattern.Pattern[event]) stream.Stream[string] {
			text := func(m match) string {
				steps := strings.Fields(patterntest.Text(m))
				if n := len(steps); n > 8 {
					steps = []string{steps[0], fmt.Sprintf("(%d more)", n-2), steps[n-1]}
				}
				return id + " " + strings.Join(steps, " ")
			}
			matches := stream.Match(stream.KeyBy(in, func(e event) int { return e.Key }), id, p,
				func(_ int, m match) string { return text(m) }, stream.TimedOutTo(patterntest.TimedOutTag))
			return stream.Union(matches, stream.Map(stream.SideOutput(matches, patterntest.TimedOutTag), func(m match) string { return text(m) + " timed out" }))
		}
		const within = 20 * time.Millisecond
		a := pattern.Begin("a", isA)
		return stream.Union(
			add(few, "next", a.Next("b", isB).Within(within)),
			add(few, "where", a.FollowedByAny("b", isB).Where(func(e event, earlier pattern.Captures[event]) bool {
				return e.Value == earlier.First("a").Value
			}).Within(within).SkipToNext()),
			add(few, "loop", a.FollowedBy("b", isB).OneOrMore().FollowedBy("c", isC).Within(within)),
			add(few, "absent", a.NotFollowedBy("c", isC).Within(within/2)),
			add(many, "burst", a.AtLeast(5).FollowedBy("b", isB).Within(85*time.Millisecond).SkipPastLast()))
	})
}
