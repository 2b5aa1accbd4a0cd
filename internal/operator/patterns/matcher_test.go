//go:build long

package patterns_test

import (
	"flag"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/operator/patterns/matcher"
	"github.com/weirstream/weir/internal/testutil/patterntest"
	"github.com/weirstream/weir/pattern"
)

var seeds = flag.Uint64("seeds", 2000, "number of random patterns")

// timed is a record with its event time.
type timed struct {
	event
	at int64
}

// table is a map state that counts its accesses, and panics if a required entry is missing.
type table[K comparable, V any] struct {
	entries  map[K]V
	accesses int
}

func (t *table[K, V]) lookup(k K) (V, bool) {
	t.accesses++
	v, found := t.entries[k]
	return v, found
}

func (t *table[K, V]) has(k K) bool {
	_, found := t.lookup(k)
	return found
}

func (t *table[K, V]) get(k K) V {
	v, found := t.lookup(k)
	if !found {
		panic("an entry is missing")
	}
	return v
}

func (t *table[K, V]) put(k K, v V) {
	t.accesses++
	if t.entries == nil {
		t.entries = map[K]V{}
	}
	t.entries[k] = v
}

func (t *table[K, V]) remove(k K) {
	t.get(k)
	delete(t.entries, k)
}

// host runs a matcher for one key as the operator does, and counts its work.
type host struct {
	*matcher.Matcher
	steps    []matcher.Step
	captures table[matcher.CaptureID, matcher.Capture]
	runs     table[matcher.RunID, matcher.RunEntry]
	members  table[matcher.Slot, matcher.Member]
	records  table[matcher.RecordID, event]
	uses     table[matcher.RecordID, int32]

	current event
	id      matcher.RecordID
	now     int64
	results []string
	// loaded counts the elements of the progress at each timer. peak is the most entries so far.
	loaded, peak int
}

func newHost(t *testing.T, p pattern.Pattern[event], timeouts bool) *host {
	program, errs := matcher.Compile(matcher.Builder(p))
	if len(errs) > 0 {
		t.Fatal(errs)
	}
	h := &host{steps: program.Steps}
	h.Matcher = matcher.NewMatcher(program, h, timeouts)
	return h
}

func (h *host) Is(step int) bool         { return h.steps[step].Is.(func(event) bool)(h.current) }
func (h *host) Until(condition any) bool { return condition.(func(event) bool)(h.current) }

func (h *host) Where(step int, earlier matcher.Chain) bool {
	return !slices.ContainsFunc(h.steps[step].Where, func(where any) bool { return !h.test(where, earlier) })
}

func (h *host) UntilWhere(condition any, earlier matcher.Chain) bool {
	return h.test(condition, earlier)
}

func (h *host) test(condition any, earlier matcher.Chain) bool {
	return condition.(func(event, pattern.Captures[event]) bool)(h.current, pattern.Captures[event](earlier))
}

func (h *host) Capture(id matcher.CaptureID) matcher.Capture        { return h.captures.get(id) }
func (h *host) HasCapture(id matcher.CaptureID) bool                { return h.captures.has(id) }
func (h *host) SetCapture(id matcher.CaptureID, c matcher.Capture)  { h.captures.put(id, c) }
func (h *host) RemoveCapture(id matcher.CaptureID)                  { h.captures.remove(id) }
func (h *host) Run(id matcher.RunID) matcher.RunEntry               { return h.runs.get(id) }
func (h *host) LookupRun(id matcher.RunID) (matcher.RunEntry, bool) { return h.runs.lookup(id) }
func (h *host) SetRun(id matcher.RunID, e matcher.RunEntry)         { h.runs.put(id, e) }
func (h *host) RemoveRun(id matcher.RunID)                          { h.runs.remove(id) }
func (h *host) Member(s matcher.Slot) matcher.Member                { return h.members.get(s) }
func (h *host) SetMember(s matcher.Slot, v matcher.Member)          { h.members.put(s, v) }
func (h *host) RemoveMember(s matcher.Slot)                         { h.members.remove(s) }
func (h *host) Records() any                                        { return h }
func (h *host) Record(id matcher.RecordID) event                    { return h.records.get(id) }
func (h *host) Matched(c matcher.Chain)                             { h.addResult("", c) }
func (h *host) TimedOut(c matcher.Chain)                            { h.addResult("timed out: ", c) }

func (h *host) KeepRecord(id matcher.RecordID, uses int32) {
	h.records.put(id, h.current)
	h.uses.put(id, uses)
}

func (h *host) UseRecord(id matcher.RecordID) { h.uses.put(id, h.uses.get(id)+1) }

func (h *host) ReleaseRecord(id matcher.RecordID) {
	h.uses.put(id, h.uses.get(id)-1)
	if h.uses.get(id) == 0 {
		h.uses.remove(id)
		h.records.remove(id)
	}
}

func (h *host) Clear() {
	h.captures.entries, h.runs.entries, h.records.entries, h.uses.entries = nil, nil, nil, nil
}

func (h *host) addResult(prefix string, c matcher.Chain) {
	var m match
	for id, capture := range c.Backward() {
		if m.Records == nil {
			m.Records = make([]pattern.Record[event], capture.Position+1)
		}
		m.Records[capture.Position] = pattern.Record[event]{Step: h.steps[capture.Step].Name, Value: h.Record(id)}
	}
	h.results = append(h.results, prefix+patterntest.WithTime(patterntest.Text(m), at(h.now)))
}

func (h *host) listed() int { return len(h.Partials) + len(h.Held) + len(h.Groups) }

func (h *host) entries() int {
	return h.listed() + len(h.captures.entries) + len(h.runs.entries) + len(h.members.entries) + len(h.records.entries)
}

func (h *host) work() int {
	return h.loaded + h.captures.accesses + h.runs.accesses + h.members.accesses + h.records.accesses
}

func (h *host) advance(to int64) {
	for deadline, ok := h.Deadline(); ok && deadline <= to; deadline, ok = h.Deadline() {
		h.now, h.loaded = deadline, h.loaded+h.listed()
		h.Expire(deadline)
	}
	h.now, h.loaded = to, h.loaded+h.listed()
}

func (h *host) push(e timed) {
	h.advance(e.at)
	h.id.Index++
	if h.id.Time != e.at {
		h.id = matcher.RecordID{Time: e.at}
	}
	h.current = e.event
	h.Accept(h.id)
	h.peak = max(h.peak, h.entries())
}

func (h *host) end(t *testing.T) {
	t.Helper()
	h.advance(math.MaxInt64)
	h.Finish()
	if h.entries() > 0 {
		t.Errorf("%d entries remain", h.entries())
	}
}

// TestPatternsAgainstModel of package operators adds restores and several keys, but can afford fewer patterns.
func TestMatcherEqualsTheModel(t *testing.T) {
	for seed := range *seeds {
		r := rand.New(rand.NewPCG(seed, 2))
		p, timeouts := patterntest.Random(r), r.IntN(2) == 0
		p.BreakTies = false // The operator sorts the records.
		h := newHost(t, p.Build(), timeouts)
		h.Tuning = matcher.Tuning{ShortList: r.IntN(3) * r.IntN(4), Passes: r.Int32N(4), ShortRun: 1 + r.Int32N(2)}
		var records []patterntest.TimedEvent
		for e := (timed{at: 1}); e.ID < 20 && h.entries() < 200; e.ID++ {
			e.Kind, e.Value, e.at = r.IntN(patterntest.Kinds), r.IntN(8), e.at+r.Int64N(3)
			h.push(e)
			records = append(records, patterntest.TimedEvent{Event: e.event, At: e.at})
		}
		h.end(t)
		var matches, timedOut []string
		for _, result := range h.results {
			if text, ok := strings.CutPrefix(result, "timed out: "); ok {
				timedOut = append(timedOut, text)
			} else {
				matches = append(matches, result)
			}
		}
		// The host gives the largest time to the matches that are held until the end.
		wantMatches, wantTimedOut := patterntest.ExpectedMatches(p, records, math.MaxInt64-1)
		equal(t, "matches", matches, wantMatches...)
		if timeouts {
			equal(t, "timed out", slices.Sorted(slices.Values(timedOut)), slices.Sorted(slices.Values(wantTimedOut))...)
		}
		if t.Failed() {
			t.Fatalf("seed %d: %+v on %v", seed, p, records)
		}
	}
}

// This test checks groups, runs and pruning with inputs that are too long for the model.
func TestGroupsRunsAndPruningChangeNoResult(t *testing.T) {
	for seed := range *seeds {
		r := rand.New(rand.NewPCG(seed, 1))
		p, timeouts := patterntest.Random(r), r.IntN(4) == 0
		p.Within *= 1 + r.Int64N(3)
		for i := range p.Steps {
			p.Steps[i].Within *= 1 + r.Int64N(3)
			if s := &p.Steps[i]; s.Varies() && s.Sequence == nil {
				s.Max *= 1 + r.IntN(3)
			}
		}
		plain, tuned := newHost(t, p.Build(), true), newHost(t, p.Build(), timeouts)
		plain.Tuning = matcher.Tuning{ShortList: math.MaxInt, ShortRun: math.MaxInt32}
		tuned.Tuning = matcher.Tuning{ShortList: r.IntN(3) * r.IntN(4), Passes: r.Int32N(4), ShortRun: 1 + r.Int32N(2)}
		e, burst := timed{at: -20}, 1+r.IntN(6)
		for ; e.ID < 80 && plain.listed() < 200; e.ID++ {
			if r.IntN(burst) == 0 {
				e.Kind = r.IntN(patterntest.Kinds)
			}
			e.Value, e.at = r.IntN(8), e.at+r.Int64N(3)
			plain.push(e)
			tuned.push(e)
		}
		if timeouts && r.IntN(2) == 0 {
			captured := len(plain.records.entries)
			for _, h := range []*host{plain, tuned} {
				if n := h.Shed(func(c matcher.Chain) { h.addResult("shed: ", c) }); n != captured {
					t.Errorf("%d records were shed, want %d", n, captured)
				}
			}
		}
		plain.end(t)
		tuned.end(t)
		want := slices.DeleteFunc(plain.results, func(s string) bool { return !timeouts && strings.HasPrefix(s, "timed out") })
		equal(t, "results", tuned.results, want...)
		if t.Failed() {
			t.Fatalf("seed %d: %+v with %+v", seed, p, tuned.Tuning)
		}
	}
}
