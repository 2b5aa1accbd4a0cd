package observe

import (
	"log/slog"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
)

// partnerGrace is how long a join must stay without a pair after it has had the time to find one. The first records of
// a correct join may have no partner, and on a cluster the report of a pair takes up to 5 s.
const partnerGrace = 5 * time.Second

const noPartnerAdvice = "Check that both streams use the same key, and that the times of partners are close enough."

// PartnerWatch finds the joins that have had records on both inputs and the time to find a pair, and have found none.
// It warns once about each. One watch serves all attempts of a process, and is safe for concurrent use.
type PartnerWatch struct {
	log *slog.Logger

	mu    sync.Mutex
	joins map[string]*watchedJoin
}

type watchedJoin struct {
	// paired is true once any attempt has found a pair.
	paired, warned bool
	// due is when the join was first seen to have searched long enough, or the zero time.
	due time.Time
}

// NewPartnerWatch returns a watch that writes its warnings to log.
func NewPartnerWatch(log *slog.Logger) *PartnerWatch {
	return &PartnerWatch{log: log, joins: map[string]*watchedJoin{}}
}

// Check logs the warnings that are due. The host calls it regularly, and when an attempt has ended.
func (w *PartnerWatch) Check(nodes []*graph.Node, metrics map[string][]*stage.Metrics, now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, n := range nodes {
		if !slices.ContainsFunc(n.Inputs, func(e graph.Edge) bool { return e.Second }) {
			continue
		}
		if w.joins[n.ID] == nil {
			w.joins[n.ID] = &watchedJoin{}
		}
		j := w.joins[n.ID]
		j.paired = j.paired || slices.ContainsFunc(metrics[n.ID], hasPairs)
		if j.paired || j.warned {
			continue
		}
		s := combineSearches(metrics[n.ID])
		if !isOverdue(s) || isLoading(n, metrics) {
			j.due = time.Time{}
			continue
		}
		if j.due.IsZero() {
			j.due = now
		}
		if s.Ended || now.Sub(j.due) >= s.Wait+partnerGrace {
			j.warned = true
			firstKey, secondKey := redact.Hidden, redact.Hidden
			if n.Failures.LogContent {
				firstKey, secondKey = redact.Message(s.First[0].Key.String()), redact.Message(s.First[1].Key.String())
			}
			w.log.Warn("a join has found no partner for any record since this process began", "operator", n.ID,
				"first_key", firstKey, "second_key", secondKey, "advice", noPartnerAdvice)
		}
	}
}

// Partnerless returns the joins about which the watch has warned, and that still have no pair.
func (w *PartnerWatch) Partnerless() map[string]bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	all := map[string]bool{}
	for id, j := range w.joins {
		if j.warned && !j.paired {
			all[id] = true
		}
	}
	return all
}

func hasPairs(m *stage.Metrics) bool { return m.CounterValue(stage.PairsCounter) > 0 }

// combineSearches returns the search of a whole join: the earliest record of each input, and the furthest progress,
// because a subtask without records makes none.
func combineSearches(subtasks []*stage.Metrics) stage.PartnerSearch {
	all := stage.PartnerSearch{Searched: math.MinInt64, Ended: true}
	for _, m := range subtasks {
		s := m.Search.Load()
		if s == nil {
			all.Ended = false
			continue
		}
		for input, first := range s.First {
			if earliest := &all.First[input]; first.Seen && (!earliest.Seen || first.Position < earliest.Position) {
				*earliest = first
			}
		}
		all.Searched = max(all.Searched, s.Searched)
		all.Wait = max(all.Wait, s.Wait)
		all.Ended = all.Ended && s.Ended
	}
	return all
}

// isOverdue reports whether a record has finished its search that arrived when both inputs had begun.
func isOverdue(s stage.PartnerSearch) bool {
	first, second := s.First[0], s.First[1]
	return first.Seen && second.Seen && (s.Ended || s.Searched >= max(first.Position, second.Position))
}

// isLoading reports whether a source of the join is still reading its initial load, which may hold the partners.
func isLoading(join *graph.Node, metrics map[string][]*stage.Metrics) bool {
	loads := func(m *stage.Metrics) bool { return m.Gauge(stage.LoadingGauge) > 0 }
	return slices.ContainsFunc(join.Sources(), func(s *graph.Node) bool {
		return slices.ContainsFunc(metrics[s.ID], loads)
	})
}
