//go:build long

package remote_test

import (
	"flag"
	"fmt"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/host/remote/frame"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage"
	"github.com/weirstream/weir/internal/testutil/testhost"
	"github.com/weirstream/weir/stream"
)

var scale = flag.Int("scale", 0, "parallelism of TestScale, which logs what a job of that size costs; 0 skips the test")

var scaleInterval = flag.Duration("watermark-interval", 200*time.Millisecond, "watermark interval of TestScale")

var scaleTable = flag.Int64("table-kb", 1000, "size of the broadcast table of TestScale")

// TestScale runs a source, a lookup in a broadcast table, and five shuffles with keyed state and incremental
// checkpoints. It asserts the output, and that a checkpoint costs the master and the storage a fixed amount per subtask.
func TestScale(t *testing.T) {
	if *scale == 0 {
		t.Skip("needs -scale")
	}
	// The keys are distinct, so that every subtask has state.
	step := 200 * int64(*scale)
	f, in := newFixture(t), newFeed(6*step)
	in.splits = *scale
	var counted atomic.Int64
	f.build(func(j *stream.Job) stream.Stream[record] {
		spread := stream.Map(lookUpInTable(j, read(j, "in", in), *scaleTable), func(r record) record {
			r.Key = r.Index % step
			return r
		})
		for i := range int64(4) {
			keyed := stream.KeyBy(spread, func(r record) int64 { return r.Key + (i+1)*step })
			spread = stream.Reduce(keyed, fmt.Sprint("step", i), func(_, b record) record { return b })
		}
		return stream.Map(count(spread), func(r record) record {
			counted.Add(1)
			return r
		})
	})
	f.job.Parallelism, f.job.Checkpoint.Interval, f.job.BufferTimeout, f.job.WatermarkInterval = *scale, 0, 0, *scaleInterval
	f.job.Checkpoint.Incremental = true
	var cut atomic.Bool
	f.host.Restarts = 1
	f.host.Inject = func(testhost.Event) testhost.Fault {
		if cut.Swap(false) {
			return testhost.CutWorker
		}
		return testhost.None
	}
	e := f.start()
	m := &meter{execution: e}
	m.measure("start and first checkpoint", e.checkpoint)
	for n := int64(1); n <= 4; n++ {
		m.measure("records", func() {
			in.release(n * step)
			e.await("the records were counted", func() bool { return counted.Load() == n*step })
		})
		m.measure("checkpoint and commit", func() {
			e.checkpoint()
			e.awaitRows(counts, int(n*step))
		})
	}
	m.measure("live input", func() {
		// Each source subtask gets one record every 50 ms.
		for n := 4 * step; n <= 5*step && backoff.Sleep(f.ctx, 50*time.Millisecond); n += int64(*scale) {
			in.release(n)
		}
		e.await("the records were counted", func() bool { return counted.Load() == 5*step })
	})
	m.measure("checkpoint", e.checkpoint)
	m.measure("no records", func() { backoff.Sleep(f.ctx, 10*time.Second) })
	m.wantLinearCheckpoint()
	m.logSizes()
	m.measure("restart and first checkpoint", func() {
		cut.Store(true)
		_ = e.Request(frame.Checkpoint, "") // The cut fails it.
		e.checkpoint()
	})
	in.release(in.end)
	e.finish()
	var want []record
	for i := range in.end {
		want = append(want, record{Key: i % step, Value: i/step + 1})
	}
	f.wantRows(counts, want)
}

// meter logs the costs of the phases of a job.
type meter struct {
	*execution
	before testhost.Traffic
}

func (m *meter) measure(phase string, run func()) (master testhost.Volume, requests map[string]int) {
	began := time.Now()
	run()
	took, now := time.Since(began), m.Traffic()
	since := func(now, before testhost.Volume) testhost.Volume {
		return testhost.Volume{Frames: now.Frames - before.Frames, Bytes: now.Bytes - before.Bytes}
	}
	elements := func(k stage.Kind) testhost.Volume { return since(now.Elements[k], m.before.Elements[k]) }
	to, from := since(now.ToMaster, m.before.ToMaster), since(now.ToSubtasks, m.before.ToSubtasks)
	requests = m.checkpoints.takeRequests()
	m.Logf("%s, %v\nto the master %+v, from the master %+v\ndata %+v, watermarks %+v, barriers %+v\nstorage %v",
		phase, took.Round(time.Millisecond), to, from,
		elements(stage.Data), elements(stage.Watermark), elements(stage.CheckpointBarrier), requests)
	m.before = now
	return testhost.Volume{Frames: to.Frames + from.Frames, Bytes: to.Bytes + from.Bytes}, requests
}

// wantLinearCheckpoint bounds the costs of a checkpoint without changes. The margin covers the reports of a slow run,
// but from parallelism 32 on not a message for each channel.
func (m *meter) wantLinearCheckpoint() {
	const stages, framesEach, bytesEach, listings = 8, 16, 16 << 10, 8
	master, requests := m.measure("checkpoint without changes", m.checkpoint)
	subtasks := stages * int64(*scale)
	if master.Frames > framesEach*subtasks || master.Bytes > bytesEach*subtasks {
		m.Errorf("%+v have passed the master for %d subtasks", master, subtasks)
	}
	if requests["list"] > listings || requests["put"] > *scale {
		m.Errorf("the requests to the storage are %v", requests)
	}
}

func (m *meter) logSizes() {
	blobs := storage.Sub(m.checkpoints.blobs, "bucket/jobs")
	dirs, err := snapshot.List(m.ctx, blobs, "test")
	m.must(err)
	metadata, err := blobs.Get(m.ctx, dirs[len(dirs)-1].Dir+"/"+snapshot.MetadataName)
	m.must(err)
	runtime.GC()
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	m.Logf("_metadata has %d bytes; the host and all children have %d MiB of live heap, %d MiB of stacks and %d goroutines",
		len(metadata), memory.HeapAlloc>>20, memory.StackInuse>>20, runtime.NumGoroutine())
}
