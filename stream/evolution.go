package stream

// This file holds the rules by which the built-in operators accept changed parameters at a restore, and
// the times from which their results are then complete. docs/reference/changes.md lists them.

import (
	"fmt"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/operator/cep"
	"github.com/weirstream/weir/internal/state/entry"
)

// The options that a refusal recommends.
const (
	migrateRecords     = "stream.MigrateRecords"
	migrateAccumulator = "stream.MigrateAccumulator"
)

const (
	errOtherOperator  entry.Refusal = "another kind of operator has stored it; " + change.Rebuild
	errIntervalKind   entry.Refusal = "the kind of an interval join cannot change; " + change.Rebuild
	errPatternChanged entry.Refusal = "the pattern has changed in more than its conditions and Within; " + change.Rebuild
)

// boundedEvolution describes an operator whose results depend on the records of at most span
// milliseconds before them.
func boundedEvolution(span int64) operator.Evolution {
	return operator.Evolution{Migration: migrateRecords, CompleteFrom: func(latest int64) int64 { return joinShift(latest, span+1) }}
}

func (s *windowSpec) evolution() operator.Evolution {
	e := operator.Evolution{Migration: migrateRecords}
	if s.Convert != nil {
		e.Migration = migrateAccumulator
	}
	switch spec := s.Windows.Spec(); {
	case spec.Kind == windowkind.Global:
		e.Complete = "there is no event time from which all results are complete, because the global window keeps its contents until a trigger purges them"
	case !spec.EventTime():
		e.Complete = "results are complete for the windows that begin after the restore"
	case spec.Kind == windowkind.Session: // A stored session can be extended indefinitely.
		e.CompleteFrom, e.Complete = boundedEvolution(spec.Gap).CompleteFrom, "results are complete for the sessions that begin at or after the event time %s"
	default:
		e.CompleteFrom = func(latest int64) int64 {
			from := joinShift(latest, 1)
			for w := range s.Windows.Windows(latest) {
				from = w.End
			}
			return from
		}
	}
	return e
}

// evolution allows for the result of an unmatched record, which follows the record's whole interval.
func (s *intervalSpec) evolution() operator.Evolution {
	return boundedEvolution(max(s.upper, 0) + max(-s.lower, 0) + 1)
}

// changedFrom is an entry.DetailRule.
func (s *intervalSpec) changedFrom(detail string) ([]change.Note, error) {
	bounds, ok := strings.CutPrefix(strings.TrimSuffix(detail, "])"), "("+s.name+" interval join [")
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

func (s *temporalSpec) evolution() operator.Evolution {
	if s.retention == lookupForever {
		return operator.Evolution{Migration: migrateRecords}
	}
	return boundedEvolution(int64(s.retention))
}

// changedFrom is an entry.DetailRule.
func (s *temporalSpec) changedFrom(detail string) ([]change.Note, error) {
	stored, kind := strings.TrimSuffix(strings.TrimPrefix(detail, "(retention "), ")"), change.Info
	if d, err := time.ParseDuration(stored); err == nil && d.Milliseconds() < int64(s.retention) { // "forever" is no duration.
		kind = change.Incomplete
	}
	return []change.Note{kind.Notef("the retention changes from %s to %v", stored, s.retention)}, nil
}

func (s *matchSpec) evolution() operator.Evolution {
	if s.program != nil && s.program.Within > 0 {
		return boundedEvolution(s.program.Within)
	}
	e := boundedEvolution(0)
	e.Complete = "results are complete for the matches that begin at or after the event time %s"
	return e
}

// changedFrom is an entry.DetailRule. Partial matches refer to steps by position, but they do not store
// their deadlines.
func (s *matchSpec) changedFrom(detail string) ([]change.Note, error) {
	storedSteps, storedLimit := cep.CutWithin(detail)
	steps, limit := cep.CutWithin(s.pattern)
	if steps != storedSteps {
		return nil, errPatternChanged
	}
	return []change.Note{change.Incomplete.Notef("Within changes from %s to %s", storedLimit, limit)}, nil
}

func (s dedupeSpec) evolution() operator.Evolution {
	if !s.eventTime {
		return operator.Evolution{Migration: migrateRecords, Complete: fmt.Sprintf("duplicates can pass for %v after the restore", s.ttl)}
	}
	return boundedEvolution(s.ttl.Milliseconds())
}

// changedFrom is an entry.DetailRule.
func (s dedupeSpec) changedFrom(detail string) ([]change.Note, error) {
	stored, err := time.ParseDuration(strings.TrimPrefix(detail, "ttl "))
	switch {
	case err != nil:
		return nil, errOtherOperator
	case stored < s.ttl:
		return []change.Note{change.Incomplete.Notef("the time to live grows from %v to %v, so duplicates of forgotten records can pass", stored, s.ttl)}, nil
	}
	return []change.Note{change.Info.Notef("the time to live shrinks from %v to %v", stored, s.ttl)}, nil
}

// storeRankingLength stores n with the state of a RunningTop.
func storeRankingLength(f *entry.Field, n int) {
	f.SetDetail(fmt.Sprint("top ", n), func(detail string) ([]change.Note, error) {
		var stored int
		if _, err := fmt.Sscanf(detail, "top %d", &stored); err != nil {
			return nil, errOtherOperator
		}
		return change.RankingLength(stored, n), nil
	})
}
