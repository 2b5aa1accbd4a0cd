package join

import (
	"fmt"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/operator/timeline"
	"github.com/weirstream/weir/internal/state/entry"
)

// intervalSpec is the declaration of an interval join. All subtasks share it.
type intervalSpec struct {
	Function
	// lower and upper are inclusive, in milliseconds.
	lower, upper  int64
	keepFirstTime bool
	// lateTags holds the tag of each input for late records, or "".
	lateTags [2]string
}

// Interval implements stream.IntervalJoin and its outer variants.
func Interval(c *declare.Call, lower, upper time.Duration, f Function) declare.Stream {
	f.declare(c)
	s := &intervalSpec{Function: f, lower: c.Millis("the lower bound", lower), upper: c.Millis("the upper bound", upper)}
	s.lower += flag(c.TakeFlag("ExclusiveLower"))
	s.upper -= flag(c.TakeFlag("ExclusiveUpper"))
	if lower > upper {
		c.Failf("the lower bound %v is after the upper bound %v", lower, upper)
	} else if s.lower > s.upper {
		c.Failf("with exclusive bounds, no millisecond is between %v and %v; widen the interval", lower, upper)
	}
	c.JoinInEventTime()
	c.Describe("interval", s.interval())
	s.keepFirstTime = c.TakeFlag("KeepFirstTime")
	if s.keepFirstTime {
		c.WatermarkDelay = max(s.upper, 0) + 1
		if s.outer[1] {
			c.WatermarkDelay = max(c.WatermarkDelay, 1-s.lower)
		}
		c.Describe("watermark delay", time.Duration(c.WatermarkDelay)*time.Millisecond)
	}
	c.CheckStorable(0, f.types[0].Type)
	c.CheckStorable(1, f.types[1].Type)
	c.Keyed(f.out, func() operator.Stateful { return &intervalOp{spec: s} })
	s.lateTags = c.DeclareLate()
	c.Factory.SetEvolution(s.evolution())
	return c.Add()
}

// resultTime returns the event time of a result. own is the time of the first or only record, and
// other is the time of the partner, or the time at which an unmatched record expires.
func (s *intervalSpec) resultTime(own, other int64) int64 {
	if s.keepFirstTime {
		return own
	}
	return max(own, other)
}

func (s *intervalSpec) interval() string {
	return fmt.Sprintf("[%v, %v]", time.Duration(s.lower)*time.Millisecond, time.Duration(s.upper)*time.Millisecond)
}

// state describes the buffered records of an input.
func (s *intervalSpec) state(input int) timeline.Config {
	c := timeline.Config{Name: declare.InputNames[input], Detail: fmt.Sprintf("(%s interval join %s)", s.kind(), s.interval())}
	c.Changed = func(detail string) ([]change.Note, error) {
		notes, err := s.changedFrom(detail)
		if input > 0 { // One note describes both inputs.
			notes = nil
		}
		return notes, err
	}
	if s.outer[input] {
		c.Note, c.NoteName = timeline.Flag, "Matched"
	}
	return c
}

const errIntervalKind entry.Refusal = "the kind of an interval join cannot change; " + change.Rebuild

// evolution allows for the result of an unmatched record, which follows the record's whole interval.
func (s *intervalSpec) evolution() operator.Evolution {
	return operator.BoundedEvolution(max(s.upper, 0) + max(-s.lower, 0) + 1)
}

// changedFrom is an entry.DetailRule.
func (s *intervalSpec) changedFrom(detail string) ([]change.Note, error) {
	bounds, ok := strings.CutPrefix(strings.TrimSuffix(detail, "])"), "("+s.kind()+" interval join [")
	first, second, _ := strings.Cut(bounds, ", ")
	lower, errLower := time.ParseDuration(first)
	upper, errUpper := time.ParseDuration(second)
	if !ok || errLower != nil || errUpper != nil {
		return nil, errIntervalKind
	}
	kind := change.Info
	// In an outer join, a record that has found a partner within the old bounds stays matched.
	if s.lower < lower.Milliseconds() || s.upper > upper.Milliseconds() || s.outer != [2]bool{} {
		kind = change.Incomplete
	}
	return []change.Note{kind.Notef("the interval changes from [%s] to %s", bounds, s.interval())}, nil
}
