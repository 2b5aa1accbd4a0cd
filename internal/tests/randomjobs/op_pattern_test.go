//go:build long

package randomjobs

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/testutil/patterntest"
	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/stream"
)

// event depends only on the key and the time, because the order of arrival decides between records of one time.
func (v record) event() patterntest.Event {
	mixed := int(v.At%1009*(v.At%13) + v.Key)
	return patterntest.Event{Key: int(v.Key), ID: int(v.At), Kind: mixed % patterntest.Kinds, Value: mixed % 7}
}

func drawPattern(r *rand.Rand) operator {
	// The number of matches must stay small, even with several records in each millisecond.
	explodes := func(s patterntest.Step) bool { return s.Inner == "Combinations" || s.Sequence != nil }
	p := patterntest.Random(r)
	for p.Within == 0 || len(p.Steps) > 3 || slices.ContainsFunc(p.Steps, explodes) {
		p = patterntest.Random(r)
	}
	return operator{
		about: fmt.Sprint(p),
		timed: true,
		build: func(s site) records {
			result := func(key int64, m pattern.Match[record]) record {
				captures := mapped(m.Records, func(c pattern.Record[record]) string { return fmt.Sprint(c.Step, c.Value.At) })
				return record{Key: key, Text: strings.Join(captures, " ")}
			}
			built := patterntest.BuildFor(p, record.event)
			return s.divertLate(stream.Match(byKey(s.in[0]), s.id, built, result, s.lateOptions()...))
		},
		check: func(o outcome) error {
			var want []record
			for key, all := range grouped(o.in[0], record.key) {
				events := mapped(all, func(v record) patterntest.TimedEvent {
					return patterntest.TimedEvent{Event: v.event(), At: v.At}
				})
				matches, _ := patterntest.ExpectedMatches(p, events, 0)
				for _, match := range matches {
					text, suffix, _ := strings.Cut(match, " @")
					at, err := strconv.ParseInt(suffix, 10, 64)
					if err != nil {
						return err
					}
					want = append(want, record{Key: key, At: at, Text: text})
				}
			}
			return same(o.out, want)
		},
	}
}
