package endpoint

import (
	"log/slog"
	"time"

	"github.com/weirstream/weir/watermark"
)

// newSplitWarnInterval is how long the late records of a split are counted before
// the warning, and the least time between two such warnings of a subtask.
const newSplitWarnInterval = 5 * time.Second

// newSplits warns about splits whose first records are behind the event time that
// the source has already emitted. A split is watched until it has caught up with
// its subtask.
type newSplits struct {
	log *slog.Logger
	// remedy is the result of lateSplitRemedy.
	remedy  string
	watched map[string]*lateSplit
	// pending are the splits with late records that no warning has covered, oldest first.
	pending  []*lateSplit
	warnedAt time.Time
}

type lateSplit struct {
	id string
	// records were late, the first at firstAt with the time earliest, against watermark.
	records, earliest, watermark int64
	firstAt                      time.Time
}

// lateSplitRemedy names the options against late splits that the strategy lacks.
func lateSplitRemedy(awaitsDiscovery, ordersFiles bool) string {
	switch {
	case ordersFiles:
		return "allow for more out-of-orderness, because the split is further behind the earlier input than the watermark strategy permits"
	case awaitsDiscovery:
		return "if the splits are files, add OrderFiles() to the watermark strategy; otherwise allow for more out-of-orderness"
	}
	return "add AwaitDiscovery() to the watermark strategy, or OrderFiles() if the splits are files, or allow for more out-of-orderness"
}

// add begins to watch a split, unless no watermark has been emitted yet.
func (n *newSplits) add(id string, emitted int64) {
	if emitted == watermark.None {
		return
	}
	if n.watched == nil {
		n.watched = map[string]*lateSplit{}
	}
	n.watched[id] = &lateSplit{id: id}
}

func (n *newSplits) watches(id string) bool { return n.watched[id] != nil }

// observe counts the late records in a batch of a watched split. emitted is the event time of the source, and own that
// of the subtask. Records between the two are on time only until the other subtasks advance.
func (n *newSplits) observe(id string, times []int64, emitted, own int64) {
	s := n.watched[id]
	behind := false
	for _, t := range times {
		behind = behind || t <= max(emitted, own) && t != watermark.None
		if t > emitted || t == watermark.None {
			continue
		}
		if s.records == 0 {
			s.earliest = t
			s.watermark = emitted
			s.firstAt = time.Now()
			n.pending = append(n.pending, s)
		}
		s.records++
	}
	if !behind {
		n.remove(id)
	}
}

func (n *newSplits) remove(id string) { delete(n.watched, id) }

// warn logs the oldest pending split once its count is final or has run for the
// interval. The other pending splits are summarized. force logs without delay.
func (n *newSplits) warn(force bool) {
	if len(n.pending) == 0 {
		return
	}
	s, now := n.pending[0], time.Now()
	counting := n.watched[s.id] == s && now.Sub(s.firstAt) < newSplitWarnInterval
	if !force && (counting || now.Sub(n.warnedAt) < newSplitWarnInterval) {
		return
	}
	attrs := []any{
		"split", s.id, "records", s.records,
		"first_time", time.UnixMilli(s.earliest).UTC(), "watermark", time.UnixMilli(s.watermark).UTC(),
	}
	if others := n.pending[1:]; len(others) > 0 {
		var records int64
		for _, other := range others {
			records += other.records
		}
		attrs = append(attrs, "other_splits", len(others), "other_records", records)
	}
	for _, p := range n.pending {
		if n.watched[p.id] == p {
			n.remove(p.id)
		}
	}
	n.pending, n.warnedAt = nil, now
	n.log.Warn("the first records of a new split are late: event time had passed them before the split was read; "+n.remedy, attrs...)
}
