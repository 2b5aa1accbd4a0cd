package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/bench/internal/dist"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/twophase"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
	"github.com/weirstream/weir/watermark"
	"github.com/weirstream/weir/window"
)

type ints = stream.Stream[int64]

const ms = time.Millisecond

// Unless a scenario gives a rate, its source has an endless backlog.
var scenarios = map[string]func(*probe, *stream.Job){
	// A function of 5 ms behind -depth keyed stages.
	"deep": func(m *probe, j *stream.Job) { m.drop(m.slow(stages(m.source(j, 0)))) },
	// Each of the stages has such a function.
	"all-slow": func(m *probe, j *stream.Job) {
		s := m.source(j, 0)
		for i := range *depth - 1 {
			s = stream.Map(keyed(s, i), func(v int64) int64 { time.Sleep(perRecord()); return v })
		}
		m.drop(m.slow(keyed(s, *depth)))
	},
	// The function, or the sink, is slow only from 20 to 70 % of the run. With -rate, the job keeps up until then.
	"sudden": func(m *probe, j *stream.Job) {
		m.slowFrom, m.slowUntil = *duration/5, *duration*7/10
		m.drop(m.slow(stages(m.source(j, 0))))
	},
	"sudden-sink": func(m *probe, j *stream.Job) {
		m.slowFrom, m.slowUntil = *duration/5, *duration*7/10
		m.slowSink(stages(m.source(j, 0)))
	},
	// Each record becomes 100, or one of 1,000 remains.
	"fan-out": func(m *probe, j *stream.Job) {
		m.yield = 100
		m.drop(m.slow(stages(stream.FlatMap(m.source(j, 0), func(v int64, emit func(int64)) {
			for i := range int64(100) {
				emit(v*100 + i)
			}
		}))))
	},
	"filter": func(m *probe, j *stream.Job) {
		m.yield = 0.001
		m.drop(m.slow(stream.Filter(stages(m.source(j, 0)), func(v int64) bool { return v/int64(*p)%1000 == 0 })))
	},
	// Each window fires 100,000 results, through the keyed stages, into a sink of 5 ms per record.
	"window": func(m *probe, j *stream.Job) {
		const keys = 100_000
		s := m.source(j, 0, watermark.Bounded[int64](0, nil).WithTimestamps(func(v, _ int64) int64 { return v / keys * 1000 }))
		m.slowSink(stages(stream.Aggregate(stream.KeyBy(s, func(v int64) int64 { return v % keys }), "window", window.Tumbling(time.Second),
			agg.Count[int64](), func(key int64, _ window.Span, _ int64) int64 { return key })))
		m.work = 0
	},
	// A call of the sink takes 20 ms, however many records it has. The limit is a full batch in each call.
	"call": func(m *probe, j *stream.Job) {
		d := cmp.Or(*cost, 20*ms)
		m.lanes, m.fullBatch = float64(*p), 1024
		m.to(stages(m.source(j, 0)), func(vals []int64) { m.sleep(d, len(vals)) })
	},
	// One record in 500 takes 200 ms, like the record that fills the buffer of a sink.
	"pauses": func(m *probe, j *stream.Job) {
		m.lanes = float64(*p)
		m.drop(stream.Process(stream.KeyBy(stages(m.source(j, 0)), mix), "pauses", func(*state.Registry) *pausing { return &pausing{m: m} }))
	},
	// A commit takes three checkpoint intervals, however many records it has. The limit is the rate of the source.
	"write-ahead": func(m *probe, j *stream.Job) {
		s := m.count(stages(m.source(j, 20_000)))
		stream.To(s, "out", writeahead.Idempotent(codec.Int64(), func(ctx context.Context, b *writeahead.Batch[int64]) error {
			time.Sleep(cmp.Or(*cost, 3*time.Second))
			return b.Encoded(ctx, func([]byte, int64) error { return nil })
		}))
	},
	"two-phase": func(m *probe, j *stream.Job) {
		s := m.count(stages(m.source(j, 20_000)))
		stream.To(s, "out", twophase.Sink[int64, int64](transactions{cmp.Or(*cost, 3*time.Second) / time.Duration(*p)}))
	},
	// A service of 200 ms, with 100 calls at once in each subtask.
	"async": func(m *probe, j *stream.Job) {
		m.lanes = 100 * float64(*p)
		m.drop(stream.AsyncMap(stages(m.source(j, 0)), "call", func(_ context.Context, v int64) (int64, error) {
			m.sleep(cmp.Or(*cost, 200*ms), 1)
			return v, nil
		}, stream.AsyncLimit(100)))
	},
	// Each request to the checkpoint storage takes 200 ms.
	"storage": func(m *probe, j *stream.Job) {
		m.store.delay = cmp.Or(*cost, 200*ms)
		m.drop(m.count(stages(m.source(j, 20_000))))
	},
	// Half of the records have one key. The limit is that of its subtask, if the other keys are spread evenly.
	"hot": func(m *probe, j *stream.Job) {
		s := stream.KeyBy(stages(m.source(j, 0)), func(v int64) int64 { return mix(v) & 1 * v })
		m.drop(m.slow(stream.Process(s, "hot", func(*state.Registry) pass { return pass{} })))
		m.lanes = 1 / (0.5 + 0.5/float64(*p))
		m.work = time.Duration(float64(perRecord()) / m.lanes)
	},
	// One source feeds a slow and a fast branch.
	"branch": func(m *probe, j *stream.Job) {
		s := m.source(j, 0)
		m.drop(m.slow(stages(s)))
		stream.To(keyed(s, -1), "fast", connector.Discard[int64]())
	},
	// A slow branch with a backlog joins a fast branch of 20,000 records per second, which is measured.
	"beside": func(m *probe, j *stream.Job) {
		slow := stages(stream.From(j, "backlog", datagen.Source(-1, func(i int64) int64 { return i })))
		slow = stream.Map(slow, func(v int64) int64 { time.Sleep(perRecord()); return v })
		m.drop(keyed(stream.Union(slow, m.count(m.source(j, 20_000))), -1))
	},
	// Two sources with backlogs share the slow function.
	"two-sources": func(m *probe, j *stream.Job) {
		other := stream.From(j, "other", datagen.Source(-1, func(i int64) int64 { m.read.Add(1); return i }))
		m.drop(m.slow(stages(stream.Union(other, m.source(j, 0)))))
	},
	// Nothing sleeps, and the stages count by key, with watermarks. It is meant for -quota and a high -p.
	"cpu": func(m *probe, j *stream.Job) { m.counting(j, 100_000) },
	// The same with more keys than the memory of lsm holds.
	"lsm": func(m *probe, j *stream.Job) {
		dir, err := os.MkdirTemp("", "overload")
		check(err)
		m.options.StateBackend, m.options.LSMMemory, m.options.LSMDir = local.LSM, 64<<20, dir
		m.counting(j, 5_000_000)
	},
	// A table of 200,000 rows counts the distinct values in each of 100 groups. Nothing sleeps.
	"distinct": func(m *probe, j *stream.Job) {
		rows := table.Latest(stream.KeyBy(m.count(m.source(j, 0)), func(v int64) int64 { return mix(v) % 200_000 }), "rows")
		groups := table.GroupBy(rows, "groups", func(v int64) int64 { return mix(v) % 100 }, agg.Distinct(func(v int64) int64 { return v }))
		m.drop(stream.Map(table.Changes(groups, "changes"), func(table.Change[int64, int64]) int64 { return 0 }))
	},
	// The time from the source to the sink at 200 records per second.
	"latency": func(m *probe, j *stream.Job) {
		s := stream.Map(m.source(j, 200), func(int64) int64 { return int64(m.now()) })
		m.to(stages(s), func(vals []int64) {
			m.done.Add(int64(len(vals)))
			m.mu.Lock()
			defer m.mu.Unlock()
			for _, v := range vals {
				m.latencies = append(m.latencies, m.now()-time.Duration(v))
			}
		})
	},
}

func perRecord() time.Duration { return cmp.Or(*cost, 5*ms) }

func mix(v int64) int64 { return int64(dist.Mix64(uint64(v)) >> 1) }

// ascending takes each record as its own event time.
func ascending() watermark.Strategy[int64] {
	return watermark.Bounded[int64](0, nil).WithTimestamps(func(v, _ int64) int64 { return v })
}

func (m *probe) source(j *stream.Job, perSecond float64, wm ...watermark.Strategy[int64]) ints {
	if *timed && wm == nil {
		wm = append(wm, ascending())
	}
	var opts []datagen.Option
	if r := cmp.Or(*rate, perSecond); r > 0 {
		m.limit, opts = r, append(opts, datagen.Rate(r))
	}
	return stream.From(j, "in", datagen.Batches(-1, func(records []int64, first, step int64) {
		for i := range records {
			records[i] = first + int64(i)*step
		}
		m.read.Add(int64(len(records)))
	}, opts...), wm...)
}

type pass struct{}

func (pass) Process(c *stream.Ctx[int64, int64], v int64) error { c.Emit(v); return nil }

// keyed adds a stage, with other keys for each i.
func keyed(s ints, i int) ints {
	key := func(v int64) int64 { return mix(v+int64(i)<<40) % 4096 }
	return stream.Process(stream.KeyBy(s, key), fmt.Sprint("stage", i), func(*state.Registry) pass { return pass{} })
}

func stages(s ints) ints {
	for i := range *depth {
		s = keyed(s, i)
	}
	return s
}

type pausing struct {
	m *probe
	n int
}

func (f *pausing) Process(c *stream.Ctx[int64, int64], v int64) error {
	const buffer = 500
	f.n++
	if f.n%buffer == 0 {
		f.m.sleep(cmp.Or(*cost, 200*ms), buffer)
	}
	c.Emit(v)
	return nil
}

type counter struct{ n state.Value[int64] }

func (f *counter) Process(c *stream.Ctx[int64, int64], v int64) error {
	c.Emit(v)
	return f.n.Update(func(n *int64) error { *n++; return nil })
}

func (m *probe) counting(j *stream.Job, keys int64) {
	s := m.source(j, 0, ascending())
	for i := range *depth {
		key := func(v int64) int64 { return mix(v+int64(i)<<40) % keys }
		s = stream.Process(stream.KeyBy(s, key), fmt.Sprint("count", i), func(r *state.Registry) *counter { return &counter{state.ValueIn[int64](r, "n")} })
	}
	m.to(s, func(vals []int64) { m.done.Add(int64(len(vals))) })
}

// bottleneck returns the slow step for one record.
func (m *probe) bottleneck() func() {
	d := perRecord()
	m.lanes, m.work = float64(*p), time.Duration(float64(d)*m.yield/float64(*p))
	return func() {
		if t := m.now(); m.slowUntil > 0 && (t < m.slowFrom || t > m.slowUntil) {
			m.done.Add(1)
		} else {
			m.sleep(d, 1)
		}
	}
}

func (m *probe) slow(s ints) ints {
	step := m.bottleneck()
	return stream.Map(s, func(v int64) int64 { step(); return v })
}

func (m *probe) slowSink(s ints) {
	step := m.bottleneck()
	m.to(s, func(vals []int64) {
		for range vals {
			step()
		}
	})
}

func (m *probe) count(s ints) ints {
	return stream.Map(s, func(v int64) int64 { m.done.Add(1); return v })
}

func (m *probe) drop(s ints) { m.to(s, func([]int64) {}) }

func (m *probe) to(s ints, write func([]int64)) {
	stream.To(s, "out", sink{connector.Discard[int64](), func(vals []int64) {
		write(vals)
		m.calls.Add(1)
		m.written.Add(int64(len(vals)))
	}})
}
