package operators

import (
	"fmt"
	"iter"
	"slices"
	"testing"

	"github.com/weirstream/weir/internal/testutil/windowtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/window"
)

type windowRecords = stream.Stream[windowtest.Record]

// windowForm is a function of package stream that applies windows.
type windowForm struct {
	name string
	op   windowtest.Operator
	// keyless is true if the records of all keys share their windows.
	keyless bool
	// results returns the results of a window. If it is nil, the one result is that of windowtest.SortedResult.
	results func(w *windowtest.ModelWindow) []string
}

func windowForms() []windowForm {
	forms := []windowForm{
		{name: "apply-seq", op: applySeq},
		{name: "co-group-seq", op: coGroupSeq},
		{name: "join", op: windowJoin, results: joinedIDs},
		{name: "aggregate-all", op: aggregateAll, keyless: true},
		{name: "apply-all", op: applyAll, keyless: true},
	}
	for _, o := range windowtest.Operators {
		forms = append(forms, windowForm{name: o.Name, op: o.Op})
	}
	return forms
}

func applySeq(in windowRecords, id string, w window.Assigner, opts ...stream.Option) texts {
	return stream.ApplySeq(stream.KeyBy(in, windowtest.KeyOf), id, w,
		func(key string, w window.Span, records iter.Seq[windowtest.Record], emit func(string)) error {
			emit(windowtest.SortedResult(key, w, windowtest.IDsOf(slices.Collect(records))))
			return nil
		}, opts...)
}

func coGroupSeq(in windowRecords, id string, w window.Assigner, opts ...stream.Option) texts {
	return stream.CoGroupSeq(windowtest.Connect(in, id), id, w,
		func(key string, w window.Span, first, second iter.Seq[windowtest.Record], emit func(string)) error {
			records := slices.AppendSeq(slices.Collect(first), second)
			emit(windowtest.SortedResult(key, w, windowtest.IDsOf(records)))
			return nil
		}, opts...)
}

func windowJoin(in windowRecords, id string, w window.Assigner, opts ...stream.Option) texts {
	return stream.WindowJoin(windowtest.Connect(in, id), id, w, func(a, b windowtest.Record) string { return fmt.Sprint(a.ID, "+", b.ID) }, opts...)
}

// joinedIDs is the model of windowJoin. It pairs each even id with each odd id.
func joinedIDs(w *windowtest.ModelWindow) (pairs []string) {
	for _, a := range w.IDs {
		for _, b := range w.IDs {
			if a%2 == 0 && b%2 == 1 {
				pairs = append(pairs, fmt.Sprint(a, "+", b))
			}
		}
	}
	return pairs
}

func aggregateAll(in windowRecords, id string, w window.Assigner, opts ...stream.Option) texts {
	return stream.AggregateAll(in, id, w, windowtest.IDList{}, func(w window.Span, ids []int64) string { return windowtest.SortedResult("", w, ids) }, opts...)
}

func applyAll(in windowRecords, id string, w window.Assigner, opts ...stream.Option) texts {
	return stream.ApplyAll(in, id, w, func(w window.Span, records []windowtest.Record, emit func(string)) error {
		emit(windowtest.SortedResult("", w, windowtest.IDsOf(records)))
		return nil
	}, opts...)
}

func (r rec) windowRecord() windowtest.Record { return windowtest.Record{Key: r.Key, ID: r.N} }

// expected returns the results for an input without late records. The model gets no watermark, so it keeps all windows.
func (f windowForm) expected(s windowtest.Setup, in []rec) (results []string) {
	m := windowtest.NewModel(s)
	for _, v := range in {
		if f.keyless {
			v.Key = ""
		}
		m.Add(v.windowRecord(), v.At)
	}
	for _, w := range m.Windows {
		if f.results != nil {
			results = append(results, f.results(w)...)
		} else {
			results = append(results, windowtest.SortedResult(w.Key, w.Span, w.IDs))
		}
	}
	return results
}

func TestEveryWindowFunctionSurvivesACrash(t *testing.T) {
	session := func(_ windowtest.Record, t int64) []window.Span { return []window.Span{{Start: t, End: t + 4}} }
	in := disorderedRecords(2, 240, 3) // windowtest.IDSet takes 256 ids.
	for name, s := range map[string]windowtest.Setup{
		"tumbling": {Assigner: window.Tumbling(25 * ms), WindowsOf: windowtest.FixedWindows(25, 0, 25)},
		"sliding":  {Assigner: window.Sliding(30*ms, 10*ms), WindowsOf: windowtest.FixedWindows(10, 0, 30)},
		"session":  {Assigner: window.Session(4 * ms), WindowsOf: session, Merging: true},
	} {
		t.Run(name, func(t *testing.T) {
			var want []string
			for _, f := range windowForms() {
				for _, result := range f.expected(s, in) {
					want = append(want, f.name+" "+result)
				}
			}
			got := survives(t, func(j *stream.Job) texts {
				records := stream.Map(scripted(j, in), rec.windowRecord, stream.Parallelism(1))
				var results []texts
				for _, f := range windowForms() {
					results = append(results, stream.Map(f.op(records, f.name, s.Assigner), func(result string) string { return f.name + " " + result }))
				}
				return stream.Union(results[0], results[1:]...)
			}, streamtest.CheckpointEvery(110), streamtest.AtRecord(135).Then(3))
			equal(t, "results", got, sorted(want)...)
		})
	}
}
