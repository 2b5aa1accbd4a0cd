//go:build long && !race

package scale

import (
	"path/filepath"

	"github.com/weirstream/weir/connector/filesink"
	"github.com/weirstream/weir/connector/funcsource"
	"github.com/weirstream/weir/stream"
)

func jobScenarios() []scenario {
	return []scenario{
		{name: "open output files", n: 80, run: writeFolders},
		{name: "operators in a row", n: 50, run: withOperators(func(in numbers, n int) {
			for i := range n {
				in = sum(in, i)
			}
			discard(in, "out")
		})},
		{name: "operators side by side", n: 50, run: withOperators(func(in numbers, n int) {
			for i := range n {
				discard(sum(in, i), numbered("out-", i))
			}
		})},
		{name: "operators in one stage", n: 100, run: withOperators(func(in numbers, n int) {
			for i := range n {
				discard(in, numbered("out-", i))
			}
		})},
		{name: "regions", n: 50, run: runRegions},
	}
}

func sum(in numbers, i int) numbers {
	return stream.Reduce(stream.KeyBy(in, itself), numbered("sum-", i), func(a, b int64) int64 { return a + b })
}

// runWithOneRecord starts a job, passes a record to it, stops it, and resumes it once.
func (x *trial) runWithOneRecord(query func(j *stream.Job, in numbers)) {
	source := funcsource.New[int64]()
	build := func(j *stream.Job) { query(j, stream.From(j, "in", source)) }
	job := x.start(build)
	x.check(source.Send(x.t.Context(), 1))
	x.stop(job)
	x.stop(x.start(build))
}

func withOperators(add func(in numbers, n int)) func(*trial) {
	return func(x *trial) { x.runWithOneRecord(func(_ *stream.Job, in numbers) { add(in, x.n) }) }
}

// runRegions runs pipelines that exchange no records.
func runRegions(x *trial) {
	x.runWithOneRecord(func(j *stream.Job, in numbers) {
		discard(in, "out")
		for i := range x.n {
			own := stream.From(j, numbered("in-", i), funcsource.New[int64]())
			discard(sum(own, i), numbered("out-", i))
		}
	})
}

// writeFolders writes to n folders in turn. Half of them fit into the open files, so the sink also closes files.
func writeFolders(x *trial) {
	x.runWithOneRecord(func(_ *stream.Job, in numbers) {
		rows := stream.FlatMap(in, func(_ int64, emit func(int64)) {
			for i := range 2 * x.n {
				emit(int64(i % x.n))
			}
		})
		to := filesink.Local(filepath.Join(x.dir, "out"))
		sink := filesink.New(to, filesink.JSONLines[int64](), filesink.MaxOpenFiles(x.n/2))
		stream.To(rows, "out", sink.WithFolder(func(v int64) string { return numbered("site-", int(v)) }))
	})
}
