package command

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/internal/operator/patterns/matcher"
	"github.com/weirstream/weir/savepoint"
)

// patternMatches describes the matches of a key, whether they are listed or in groups.
type patternMatches struct {
	partial, held int64
	// begun is the time of the first record of the oldest partial match, and waiting is its set of next steps.
	begun   int64
	waiting uint64
}

// explainPattern follows docs/internals/format/patterns.md.
func (k *keyState) explainPattern() string {
	matches := k.findMatches()
	var parts []string
	if n := matches.partial; n > 0 {
		parts = append(parts, countMatches(n, "partial")+firstOf(n)+" waits for "+k.nextSteps(matches))
	}
	if n := matches.held; n > 0 {
		parts = append(parts, countMatches(n, "complete")+" that the skip strategy delays until earlier matches end")
	}
	if n := k.count("waiting records"); n > 0 {
		at := k.number(k.states["waiting records"].first.MapKey, "Time")
		parts = append(parts, humanize.Count(n, "new record")+firstOf(n)+" is matched "+k.whenWatermark(at))
	}
	k.require(len(parts) > 0)
	return "holds " + strings.Join(parts, "; and ")
}

func countMatches(n int64, adjective string) string {
	if n == 1 {
		return "1 " + adjective + " match"
	}
	return humanize.Thousands(n) + " " + adjective + " matches"
}

func (k *keyState) findMatches() patternMatches {
	found := patternMatches{held: k.count("held matches"), begun: math.MaxInt64}
	add := func(n int64, first, phase any) {
		if at := k.number(first, "Time"); found.partial == 0 || at < found.begun {
			found.begun, found.waiting = at, uint64(k.number(phase, "Waiting"))
		}
		found.partial += n
	}
	k.each("partial matches", func(e savepoint.Entry) { add(1, fieldOf(e.Value, "First"), e.Value) })
	k.each("groups", func(e savepoint.Entry) {
		members, phase := k.number(e.Value, "Len"), fieldOf(e.Value, "Phase")
		if k.number(phase, "Step") < 0 { // This is the group of held matches.
			found.held += members
		} else if members > 0 {
			add(members, fieldOf(e.Value, "First"), phase)
		}
	})
	return found
}

// nextSteps describes what the oldest partial match waits for, and for how long.
func (k *keyState) nextSteps(matches patternMatches) string {
	pattern := k.declared("partial matches").Detail
	steps := matcher.StepsOf(pattern)
	var awaited []string
	unlimited := false
	await := func(what string, step matcher.Step) {
		if step.Within > 0 {
			what += fmt.Sprintf(" for %v after its last record", step.Within)
		} else {
			unlimited = true
		}
		if !slices.Contains(awaited, what) { // Several repetitions of a sequence can wait for the same step.
			awaited = append(awaited, what)
		}
	}
	for i, step := range steps {
		if matches.waiting>>i&1 == 1 {
			await(fmt.Sprintf("step %q", step.Name), step)
		}
	}
	// The bit after those of the steps is set if only the negated steps at the end of the pattern remain.
	if matches.waiting>>matcher.MaxSteps == 1 && len(steps) > 0 {
		await(absenceAtEnd(steps), steps[len(steps)-1])
	}
	k.require(len(awaited) > 0)
	next := enumerate(awaited, "or")
	rest, limit := matcher.CutWithin(pattern)
	switch hasWithin := rest != pattern; {
	case !hasWithin && unlimited:
		return next + " without a time limit"
	case !hasWithin:
		return next
	}
	deadline := timeAfter(matches.begun, k.duration(limit))
	return fmt.Sprintf("%s until the watermark %s (%s)", next, timeText(deadline), k.progressTo(deadline))
}

// absenceAtEnd describes the wait for the negated steps at the end of a pattern. If all of them are NotNext, the
// next record decides; otherwise only the time limit can.
func absenceAtEnd(steps []matcher.Step) string {
	var names []string
	awaited := "a next record that does not match "
	for i := len(steps) - 1; i >= 0 && steps[i].Link >= matcher.NotNext; i-- {
		names = append(names, fmt.Sprintf("step %q", steps[i].Name))
		if steps[i].Link == matcher.NotFollowedBy {
			awaited = "the absence of "
		}
	}
	slices.Reverse(names)
	return awaited + strings.Join(names, ", ")
}
