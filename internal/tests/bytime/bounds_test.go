//go:build long

package bytime

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/pattern"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

// entries returns the number of keys in the operator's store.
func (s *subtask) entries() int { return s.op.(interface{ Len() int }).Len() }

// uniqueKeys returns 500 records with keys of their own, at the time of a step.
func uniqueKeys(step int64) []rec {
	records := make([]rec, 500)
	for i := range records {
		records[i] = rec{Key: strconv.FormatInt(step*500+int64(i), 10), Text: strings.Repeat("x", 100), N: 1, At: step}
	}
	return records
}

func TestUsualKeysNeedNoEntry(t *testing.T) {
	for name, add := range map[string]operatorOf{
		"join": join(0, 10*ms), "window": tumbling(10 * ms), "pattern": matching(pattern.Begin("a", is(0)).Next("b", is(1))),
	} {
		s := newSubtask(t, add, false)
		for step := range int64(50) {
			s.push(false, uniqueKeys(step))
			if s.advance(step - 5); s.entries() > 0 {
				t.Fatalf("%s: the store has %d keys in step %d", name, s.entries(), step)
			}
		}
	}
}

func TestEarlyRecordsDoNotKeepTheLogAlive(t *testing.T) {
	s := newSubtask(t, join(0, 10*ms), false)
	const steps, future = 400, 1_000_000
	var early []rec
	for step := range int64(steps) {
		batch := uniqueKeys(step)
		batch[0].At, batch[250].At = future, future
		early = append(early, batch[0], batch[250])
		s.push(false, batch)
		s.advance(step)
	}
	if used, all := s.pool.InUse(), int64(steps*500*100); used > all/3 {
		t.Errorf("%d bytes are in use after records of %d bytes, most of which have expired", used, all)
	}
	if s.push(true, early); len(s.results) != len(early) {
		t.Errorf("%d of the %d early records have found their partners", len(s.results), len(early))
	}
}

func TestKeyWithManyRecordsMovesToTheStore(t *testing.T) {
	s := newSubtask(t, join(time.Hour, time.Hour), false)
	for step := range int64(40) {
		s.push(step%2 == 0, []rec{{Key: "hot", At: step}})
	}
	if s.entries() != 1 {
		t.Errorf("the store has %d keys, want the key with many records on both inputs", s.entries())
	}
	for range 20 {
		s.push(false, slices.Repeat([]rec{{Key: "without partners"}}, 500))
	}
	if s.entries() != 2 {
		t.Errorf("the store has %d keys, want also the key with many records on one input", s.entries())
	}
}

// A condition never sees what the codec omits, so a result does not depend on when conditions are evaluated.
func TestConditionsSeeRecordsAsTheyAreStored(t *testing.T) {
	type partly struct {
		Key    string
		Hidden bool `avro:"-"`
	}
	h := streamtest.New(t, func(s stream.Stream[partly]) stream.Stream[string] {
		p := pattern.Begin("a", func(p partly) bool { return !p.Hidden })
		return stream.Match(stream.KeyBy(s, func(p partly) string { return p.Key }), "op", p, func(key string, _ pattern.Match[partly]) string { return key })
	})
	h.PushAt(time.UnixMilli(1), partly{"k", true})
	h.End()
	h.Expect("k")
}
