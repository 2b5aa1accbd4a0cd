//go:build long

package windows_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/windowtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/window"
)

// The tests of this file restore with a new source and discard event time, which lowers the watermark.

type script = []jobtest.Item[rec]

func recordAt(id, at int64) jobtest.Item[rec] { return jobtest.R(rec{Key: "k", ID: id}, at) }

func scriptedJob(op operator, w window.Assigner, lateness time.Duration, out *collect.Sink[string], source string, items ...jobtest.Item[rec]) func(*stream.Job) {
	return func(j *stream.Job) {
		stream.To(op(jobtest.Backfill(j, source, items...), "windows", w, stream.AllowedLateness(lateness)), "out", out)
	}
}

func TestANewSourceFiresExactlyTheWindowsOfItsRecords(t *testing.T) {
	sliding, early := window.Sliding(20*ms, 10*ms), script{recordAt(1, 5), recordAt(2, 15), jobtest.WM[rec](40)}
	for _, c := range []struct {
		name     string
		w        window.Assigner
		lateness time.Duration
		old      script
		at       int64
		want     string
	}{
		{"kept", sliding, time.Second, early, 16, "k[0,20)[1 2 3] k[10,30)[2 3]"},
		{"expired", sliding, 0, script{recordAt(1, 5), recordAt(2, 15), jobtest.WM[rec](20)}, 16, "k[0,20)[2 3] k[10,30)[2 3]"},
		{"untouched sliding", sliding, 0, script{recordAt(1, 105), recordAt(2, 115), jobtest.WM[rec](120)}, 5, "k[-10,10)[3] k[0,20)[3] k[110,130)[2]"},
		{"untouched tumbling", window.Tumbling(10 * ms), time.Second, early, 6, "k[0,10)[1 3]"},
		{"untouched session", window.Session(4 * ms), time.Second, early, 6, "k[5,10)[1 3]"},
	} {
		for _, op := range []operator{windowtest.AggregateFixed, windowtest.Apply} {
			out, gate := collect.New[string](), jobtest.NewGate()
			path := saveAtGate(t, gate, scriptedJob(op, c.w, c.lateness, out, "old", append(slices.Clone(c.old), jobtest.Hold[rec](gate))...))
			out = collect.New[string]()
			jobtest.Run(t, local.Options{Parallelism: 1, RestorePath: path, AllowNonRestoredState: true},
				scriptedJob(op, c.w, c.lateness, out, "new", recordAt(3, c.at)))
			if got := strings.Join(out.Values(), " "); got != c.want {
				t.Errorf("%s: got %s, want %s", c.name, got, c.want)
			}
		}
	}
}

func TestGoldenSnapshotWithMarks(t *testing.T) {
	var out *collect.Sink[string]
	job := func(source string, items ...jobtest.Item[rec]) func(*stream.Job) {
		out = collect.New[string]()
		return func(j *stream.Job) {
			in := jobtest.Backfill(j, source, items...)
			w := window.Sliding(20*ms, 10*ms)
			kept := stream.AllowedLateness(time.Second)
			stream.To(stream.Union(windowtest.AggregateFixed(in, "slices", w, kept), windowtest.Apply(in, "rows", w, kept)), "out", out)
		}
	}
	path := golden.Copy(t, "testdata/golden/marks1", func() string {
		o, gate := local.Options{AllowNonRestoredState: true}, jobtest.NewGate()
		o.RestorePath = saveAtGate(t, gate, job("old", recordAt(1, 5), recordAt(2, 35), jobtest.WM[rec](40), jobtest.Hold[rec](gate)))
		gate = jobtest.NewGate()
		return continueToGate(t, o, gate, job("new", recordAt(3, 6), jobtest.Hold[rec](gate)))
	})
	jobtest.Run(t, local.Options{Parallelism: 2, RestorePath: path, AllowNonRestoredState: true}, job("third"))
	want := []string{"k[-10,10)[1 3]", "k[-10,10)[1 3]", "k[0,20)[1 3]", "k[0,20)[1 3]", "k[30,50)[2]", "k[30,50)[2]"}
	if got := slices.Sorted(slices.Values(out.Values())); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// loweredModel keeps the records of each window with fixed bounds, as Flink does.
type loweredModel struct {
	windows map[keyedSpan]*loweredWindow
	// all has every record of each window, including the late and the expired ones.
	all                 map[keyedSpan][]int64
	watermark, lateness int64
	// expired is the highest last millisecond of a window that has ever expired.
	expired int64
	// closed is the same since the last new source.
	closed int64
	// results has the results of the current run.
	results map[keyedSpan][]loweredResult
}

type keyedSpan struct {
	key string
	window.Span
}

type loweredWindow struct {
	ids     []int64
	pending bool
}

// loweredResult is exact if its window has never expired. Otherwise slices may hold further records.
type loweredResult struct {
	ids   []int64
	exact bool
}

func (m *loweredModel) add(k keyedSpan, id int64) {
	m.all[k] = append(m.all[k], id)
	if k.End-1 <= m.closed {
		return
	}
	if m.windows[k] == nil {
		m.windows[k] = &loweredWindow{}
	}
	w := m.windows[k]
	w.ids, w.pending = append(w.ids, id), true
	m.advance(m.watermark)
}

func (m *loweredModel) advance(wm int64) {
	m.watermark = max(m.watermark, wm)
	for k, w := range m.windows {
		if w.pending && k.End-1 <= m.watermark {
			m.results[k], w.pending = append(m.results[k], loweredResult{slices.Clone(w.ids), k.End-1 > m.expired}), false
		}
		if k.End-1+m.lateness <= m.watermark {
			delete(m.windows, k)
		}
	}
	m.closed = max(m.closed, m.watermark-m.lateness)
	m.expired = max(m.expired, m.closed)
}

func (m *loweredModel) compare(t *testing.T, out []string) {
	for _, text := range out {
		k, ids := parseResult(t, text)
		if len(m.results[k]) == 0 {
			t.Fatalf("unexpected result %s", text)
		}
		want := m.results[k][0]
		m.results[k] = m.results[k][1:]
		if !containsAll(ids, want.ids) || !containsAll(m.all[k], ids) || want.exact && !slices.Equal(ids, want.ids) {
			t.Fatalf("got %s, want %+v", text, want)
		}
	}
	for k, rest := range m.results {
		if len(rest) > 0 {
			t.Fatalf("%s[%d,%d) lacks the results %+v", k.key, k.Start, k.End, rest)
		}
	}
}

func containsAll(ids, part []int64) bool {
	return !slices.ContainsFunc(part, func(id int64) bool { return !slices.Contains(ids, id) })
}

// parseResult is the inverse of windowtest.Result.
func parseResult(t *testing.T, text string) (k keyedSpan, ids []int64) {
	fields := strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune("[,) ]", r) })
	for _, f := range fields[1:] {
		n, err := strconv.ParseInt(f, 10, 64)
		check(t, err)
		ids = append(ids, n)
	}
	return keyedSpan{fields[0], window.Span{Start: ids[0], End: ids[1]}}, ids[2:]
}

// sessionCheck checks that each session result has a new record, and that no record is missing.
type sessionCheck struct {
	accepted, emitted []int64
}

func (s *sessionCheck) compare(t *testing.T, out []string, ended bool) {
	for _, text := range out {
		_, ids := parseResult(t, text)
		if containsAll(s.emitted, ids) {
			t.Fatalf("%s has no new record", text)
		}
		s.emitted = append(s.emitted, ids...)
	}
	if ended && !containsAll(s.emitted, s.accepted) {
		t.Fatalf("the results have the records %v, want all of %v", s.emitted, s.accepted)
	}
}

func TestLoweredWatermarksAgainstModel(t *testing.T) {
	for seed := range *seeds / 4 {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { compareWithLoweredModel(t, seed) })
	}
}

func compareWithLoweredModel(t *testing.T, seed int) {
	r := rand.New(rand.NewPCG(uint64(seed), 23))
	o, a, b, unit := windowtest.Operators[seed%3], 2+r.Int64N(24), 1+r.Int64N(8), int64(1)
	d := func(n int64) time.Duration { return time.Duration(n) * ms }
	var w window.Assigner
	var windowsOf func(rec, int64) []window.Span // nil for sessions
	switch seed / 3 % 6 {
	case 0, 1:
		w, windowsOf = window.Sliding(d(a), d(b)), windowtest.FixedWindows(b, 0, a)
	case 2:
		w, windowsOf = window.Cumulative(d(5*b), d(b)), windowtest.FixedWindows(5*b, 0, b, 2*b, 3*b, 4*b, 5*b)
	case 3:
		w = window.Session(d(b))
	case 4:
		w, windowsOf = window.Tumbling(d(a)), windowtest.FixedWindows(a, 0, a)
	case 5:
		const day = 24 * 3600 * 1000
		w, unit = window.Days(time.UTC), day/8
		windowsOf = func(_ rec, ts int64) []window.Span {
			return []window.Span{{Start: ts / day * day, End: ts/day*day + day}}
		}
	}
	const none = math.MinInt64 / 2
	m := &loweredModel{windows: map[keyedSpan]*loweredWindow{}, all: map[keyedSpan][]int64{}, expired: none}
	var sessions sessionCheck
	var items script
	options := local.Options{AllowNonRestoredState: true, MaxParallelism: 2}
	source := ""
	at := int64(0)
	id := int64(0)
	options.LSMMemory, options.LSMDir = 1000, t.TempDir() // Keys are evicted with their marks.
	const runs = 5
	for run := range runs {
		if run == 0 || r.IntN(3) > 0 {
			source, items, at, m.watermark, m.closed = fmt.Sprint("source", run), nil, max(40, at-r.Int64N(70)), none, none
		}
		if run == 0 || r.IntN(3) == 0 {
			m.lateness = []int64{0, r.Int64N(20), r.Int64N(200)}[r.IntN(3)] * unit
		}
		m.results = map[keyedSpan][]loweredResult{}
		m.advance(none)
		for range 1 + r.IntN(40) {
			at += r.Int64N(5)
			v, ts := rec{Key: fmt.Sprint("k", r.IntN(3)), ID: id}, (at-r.Int64N(25))*unit
			items, id = append(items, jobtest.R(v, ts)), id+1
			if windowsOf != nil {
				for _, span := range windowsOf(v, ts) {
					m.add(keyedSpan{v.Key, span}, v.ID)
				}
			} else if ts+b-1 > m.closed {
				sessions.accepted = append(sessions.accepted, v.ID)
			}
			if wm := (at - r.Int64N(20)) * unit; r.IntN(4) == 0 && wm > m.watermark {
				items = append(items, jobtest.WM[rec](wm))
				m.advance(wm)
			}
		}
		options.Parallelism, options.StateBackend = 1+r.IntN(2), []local.Backend{local.Heap, local.Heap, local.LSM}[r.IntN(3)]
		t.Logf("run %d: %s of %v, %s, lateness %d, %v", run, o.Name, w, source, m.lateness, options.StateBackend)
		out := collect.New[string]()
		if run == runs-1 {
			m.advance(math.MaxInt64)
			jobtest.Run(t, options, scriptedJob(o.Op, w, d(m.lateness), out, source, items...))
		} else {
			gate := jobtest.NewGate()
			items = append(items, jobtest.Hold[rec](gate))
			options.RestorePath = continueToGate(t, options, gate, scriptedJob(o.Op, w, d(m.lateness), out, source, items...))
			gate.Open()
		}
		if windowsOf != nil {
			m.compare(t, out.Values())
		} else {
			sessions.compare(t, out.Values(), run == runs-1)
		}
	}
}

func TestLoweredWatermarkReopensTheWindowsOfACompactedRow(t *testing.T) {
	w := window.Cumulative(40*ms, 10*ms)
	for name, op := range map[string]operator{"fixed": windowtest.AggregateFixed, "flat": windowtest.AggregateFlat} {
		out, gate := collect.New[string](), jobtest.NewGate()
		path := saveAtGate(t, gate, scriptedJob(op, w, 0, out, "old", recordAt(1, 5), recordAt(2, 25), jobtest.WM[rec](30), jobtest.Hold[rec](gate)))
		out = collect.New[string]()
		jobtest.Run(t, local.Options{Parallelism: 1, RestorePath: path, AllowNonRestoredState: true},
			scriptedJob(op, w, 0, out, "new", recordAt(3, 26), recordAt(4, 6)))
		if got, want := strings.Join(out.Values(), " "), "k[0,10)[4] k[0,20)[4] k[0,30)[1 2 3 4] k[0,40)[1 2 3 4]"; got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}
