//go:build long

package windows_test

import (
	"errors"
	"iter"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/internal/testutil/windowtest"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/window"
)

// applySeq differs from an operator in that it keeps the order of the records.
func applySeq(in stream.Stream[rec], id string, w window.Assigner, opts ...stream.Option) stream.Stream[string] {
	return stream.ApplySeq(stream.KeyBy(in, windowtest.KeyOf), id, w, func(key string, w window.Span, records iter.Seq[rec], emit func(string)) error {
		for range records { // Iterations may nest and stop early.
			emit(windowtest.Result(key, w, windowtest.IDsOf(slices.Collect(records))))
			break
		}
		return nil
	}, opts...)
}

func coGroupSeq(in stream.Stream[rec], id string, w window.Assigner, opts ...stream.Option) stream.Stream[string] {
	return stream.CoGroupSeq(windowtest.Connect(in, id), id, w, func(key string, w window.Span, first, second iter.Seq[rec], emit func(string)) error {
		emit(windowtest.Result(key, w, windowtest.IDsOf(slices.AppendSeq(slices.Collect(first), second))))
		return nil
	}, opts...)
}

func TestCoGroupSeq(t *testing.T) {
	for _, backend := range []stream.StateBackend{stream.Heap, stream.LSM} {
		r := newRigWith(t, []streamtest.Option{streamtest.Backend(backend)}, coGroupSeq, window.Tumbling(10*ms))
		for id, at := range []int64{3, 2, 1, 15} {
			r.push(int64(id), at)
		}
		r.watermark(100)
		r.expectTimed("k[0,10)[0 2 1]@9", "k[10,20)[3]@19")
	}
}

// A large session is not copied when it merges, so the merged session has several runs. Its records keep their
// order in memory, on disk and in the checked-in snapshot.
func TestGoldenMergedRuns(t *testing.T) {
	const large = 1500
	var out *collect.Sink[string]
	job := func(gate *jobtest.Gate) func(*stream.Job) {
		out = collect.New[string]()
		var items []jobtest.Item[rec]
		for id := range int64(large) {
			items = append(items, recordAt(2+id, 20))
		}
		items = append(items, recordAt(0, 1), recordAt(1, 0), recordAt(large+2, 10), jobtest.Hold[rec](gate), recordAt(large+3, 5))
		return func(j *stream.Job) {
			stream.To(applySeq(jobtest.Script(j, "in", items...), "sessions", window.Session(10*ms)), "out", out)
		}
	}
	backends := []local.Options{{}, {StateBackend: local.LSM, LSMMemory: 1, LSMDir: t.TempDir()}}
	save := func(o local.Options) string {
		gate := jobtest.NewGate()
		return continueToGate(t, o, gate, job(gate))
	}
	ids := make([]int64, large+4)
	for i := range ids {
		ids[i] = int64(i)
	}
	for _, path := range []string{save(backends[0]), save(backends[1]), golden.Copy(t, "testdata/golden/runs1", func() string { return save(backends[0]) })} {
		for _, o := range backends {
			open := jobtest.NewGate()
			open.Open()
			o.RestorePath = path
			jobtest.Run(t, o, job(open))
			if got := out.Values(); !slices.Equal(got, []string{windowtest.Result("k", window.Span{End: 30}, ids)}) {
				t.Errorf("%s on %q: got %v", path, o.StateBackend, got)
			}
		}
	}
}

// unreadable cannot decode what it has encoded.
type unreadable struct{ codec.Codec[rec] }

func (unreadable) Decode([]byte) (rec, error) { return rec{}, errors.New("unreadable") }

func TestSequenceThatCannotBeReadFailsTheJob(t *testing.T) {
	var kept iter.Seq[rec]
	for want, c := range map[string]codec.Codec[rec]{"unreadable": unreadable{codec.JSON[rec]()}, "after its function has returned": codec.JSON[rec]()} {
		kept = nil
		j := jobtest.Job(t, local.Options{Parallelism: 1}, func(j *stream.Job) {
			in := stream.KeyBy(jobtest.Script(j, "in", recordAt(1, 0), recordAt(2, 5000)), windowtest.KeyOf)
			stream.To(stream.ApplySeq(in, "w", window.Tumbling(time.Second), func(_ string, _ window.Span, records iter.Seq[rec], emit func(int)) error {
				if kept == nil {
					kept = records
					defer func() { _ = recover() }()
				}
				emit(len(slices.Collect(kept)))
				return nil
			}, stream.RecordCodec(c)), "out", collect.New[int]())
		})
		expectError(t, j.Run(t.Context()), want)
	}
}
