package exchange

import (
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/eventtime/inputtime"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// consumer is a task with one operator, which drops its records. It is also the task's host.
type consumer struct {
	stage.Operator
	task    *stage.Task
	metrics stage.Metrics
	// steps grows whenever the task is awake and has room.
	steps, records, snapshots atomic.Int64
}

func newConsumer(waker *stage.Waker, intake *stage.Intake, inputs, outputs []*Channel) *consumer {
	c := &consumer{}
	c.metrics.Watermark.Store(math.MinInt64)
	config := stage.TaskConfig{
		Operators: []stage.Operator{c},
		Contexts:  []*stage.Context{{Context: context.Background(), Metrics: &c.metrics}},
		Waker:     waker, Intake: intake, Host: host{c}, Utilization: &stage.Utilization{}, Now: func() int64 { return 0 },
	}
	config.BufferTimeout = time.Hour
	for _, in := range inputs {
		config.Inputs = append(config.Inputs, in)
	}
	if len(outputs) > 0 {
		var targets []stage.Channel
		for _, out := range outputs {
			targets = append(targets, out)
		}
		w, _ := stage.SpreadEdge{Records: erased.Of[int]()}.NewWriter(graph.Rebalance, targets, 0, 1)
		config.Outputs, config.Room = []stage.Writer{w}, outputs[0].producer
	}
	c.task = stage.NewTask(config)
	return c
}

func (c *consumer) Input(bool) *stage.Receiver {
	return &stage.Receiver{Receive: func(b *stage.Rows) error {
		c.records.Add(int64(b.Len()))
		return nil
	}}
}

func (c *consumer) NextProcessingTime() (int64, bool) {
	c.steps.Add(1)
	return 0, false
}

func (*consumer) Open(*stage.Context) error                   { return nil }
func (*consumer) Advance(int64, int) (bool, error)            { return false, nil }
func (*consumer) Flush() error                                { return nil }
func (*consumer) PrepareSnapshot(*stage.Barrier) error        { return nil }
func (*consumer) Snapshot(*stage.Barrier) (stage.Part, error) { return stage.Part{}, nil }
func (*consumer) Close() error                                { return nil }

type host struct{ *consumer }

func (host) Ended(stage.TaskID) {}
func (h host) Snapshot(stage.TaskID, *stage.Barrier, []stage.Part, time.Duration) {
	h.snapshots.Add(1)
}

// run runs the task until the test ends.
func (c *consumer) run(t *testing.T) {
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		if err := c.task.Run(t.Context()); t.Context().Err() == nil {
			t.Error(err)
		}
	})
}

// shuffles runs stages of the given widths after some sources. It returns the channels of each source, and all tasks.
func shuffles(t *testing.T, sources int, widths ...int) (first [][]*Channel, tasks []*consumer) {
	var producers []*Producer
	for range sources {
		producers = append(producers, &Producer{Waker: stage.NewWaker()})
	}
	type subtask struct {
		waker   *stage.Waker
		intake  *stage.Intake
		inputs  []*Channel
		outputs []*Channel
	}
	var all []*subtask
	first = make([][]*Channel, sources)
	for depth, width := range widths {
		previous := len(all) - len(producers)
		var next []*Producer
		for range width {
			s := &subtask{waker: stage.NewWaker(), intake: &stage.Intake{}}
			for i, p := range producers {
				c := New(p, s.intake, 1, t.Context().Done())
				s.inputs = append(s.inputs, c)
				if depth == 0 {
					first[i] = append(first[i], c)
				} else {
					all[previous+i].outputs = append(all[previous+i].outputs, c)
				}
			}
			all, next = append(all, s), append(next, &Producer{Waker: s.waker})
		}
		producers = next
	}
	for _, s := range all {
		tasks = append(tasks, newConsumer(s.waker, s.intake, s.inputs, s.outputs))
	}
	for _, c := range tasks {
		c.run(t)
	}
	return first, tasks
}

func watermark(at int64) stage.Element { return stage.Element{Kind: stage.Watermark, Time: at} }

// unpooled is a batch that belongs to no free list.
type unpooled struct{ *stage.Rows }

func (unpooled) Recycle() {}

func record() stage.Element {
	return stage.Element{Kind: stage.Data, Batch: unpooled{batch(0, 1).Batch.(*stage.Rows)}}
}

func pushToAll(channels []*Channel, e stage.Element) {
	for _, c := range channels {
		c.Push(e)
	}
}

func TestOnlyTheLastAwaitedWatermarkWakesATask(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sources, tasks := shuffles(t, 70, 1) // The bits of 70 inputs take two words.
		for _, channels := range sources {
			pushToAll(channels, watermark(1))
		}
		synctest.Wait()
		task := tasks[0]
		before := task.steps.Load()
		for at := range int64(3 * Bound) {
			for _, channels := range sources[1:] {
				pushToAll(channels, watermark(2+at))
			}
		}
		synctest.Wait()
		if steps := task.steps.Load() - before; steps != 0 || !sources[1][0].HasRoom() {
			t.Fatalf("the watermarks have caused %d steps, and room is %t", steps, sources[1][0].HasRoom())
		}
		pushToAll(sources[0], watermark(100))
		synctest.Wait()
		if got := task.metrics.Watermark.Load(); got != 1+3*Bound {
			t.Errorf("the watermark is %d, want %d", got, 1+3*Bound)
		}
	})
}

func TestInputDoesNotWakeATaskWithoutRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		waker, intake := stage.NewWaker(), &stage.Intake{}
		in, out := New(&Producer{}, intake, 1, nil), newChannel(&Producer{Waker: waker}, &stage.Intake{}, 1, nil)
		for at := range int64(Bound) {
			out.Push(watermark(at))
		}
		c := newConsumer(waker, intake, []*Channel{in}, []*Channel{out})
		c.run(t)
		synctest.Wait()
		time.Sleep(time.Second) //nolint:forbidigo // This moves the virtual clock.
		in.Push(record())
		synctest.Wait()
		if waited := c.task.Utilization.BackPressured.Load(); waited != 0 {
			t.Errorf("the wait for room has ended after %d ns", waited)
		}
		out.Poll()
		synctest.Wait()
		if n := c.records.Load(); n != 1 {
			t.Errorf("with room, the task has read %d records, want 1", n)
		}
	})
}

// Whenever all tasks sleep, each has the event time of a combiner that gets every element at once, and has read all
// records and barriers. The sources push concurrently, so that they meet tasks which are falling asleep.
func TestNoWakeUpIsLost(t *testing.T) {
	for seed := range uint64(12) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			n := []int{2, 3, 5, 66}[seed%4]
			sources, tasks := shuffles(t, n, 2, 3, 2)
			model := inputtime.NewCombiner(n, inputtime.Topology{})
			times, idle := make([]int64, n), make([]bool, n)
			var records, barriers int64
			for round := range 100 {
				// The order of statuses and watermarks affects the result, so they arrive in separate rounds. The first
				// source stays active, because a task needs notices to combine idle statuses after a shuffle.
				if i := random.IntN(4 * n); 0 < i && i < n {
					idle[i] = !idle[i]
					model.SetIdle(i, idle[i])
					status := stage.Element{Kind: stage.Active}
					if idle[i] {
						status.Kind = stage.Idle
					}
					pushToAll(sources[i], status)
					synctest.Wait()
					if !idle[i] {
						times[i] = max(slices.Max(times), 0) + 1
						model.Advance(i, times[i])
						pushToAll(sources[i], watermark(times[i]))
						synctest.Wait()
					}
				}
				var barrier *stage.Barrier
				if random.IntN(8) == 0 {
					barriers++
					barrier = &stage.Barrier{ID: barriers}
				}
				var pushing sync.WaitGroup
				for i, channels := range sources {
					var elements []stage.Element
					for !idle[i] && len(elements) < 4 && random.IntN(n+1) > 0 {
						times[i] += 1 + random.Int64N(3)
						model.Advance(i, times[i])
						elements = append(elements, watermark(times[i]))
					}
					if barrier != nil {
						e := stage.Element{Kind: stage.CheckpointBarrier, Barrier: barrier}
						elements = slices.Insert(elements, random.IntN(len(elements)+1), e)
					}
					hasRecord := !idle[i] && random.IntN(2*n) == 0
					if hasRecord {
						records++
					}
					pushing.Go(func() {
						for _, e := range elements {
							pushToAll(channels, e)
						}
						if hasRecord {
							channels[0].Push(record())
						}
					})
				}
				pushing.Wait()
				synctest.Wait()
				if got := tasks[0].records.Load(); got != records {
					t.Fatalf("seed %d, round %d: %d of %d records are read", seed, round, got, records)
				}
				for i, task := range tasks {
					wm, snapshots := task.metrics.Watermark.Load(), task.snapshots.Load()
					if wm != model.Watermark() || snapshots != barriers {
						t.Fatalf("seed %d, round %d: task %d has the watermark %d and %d snapshots, want %d and %d",
							seed, round, i, wm, snapshots, model.Watermark(), barriers)
					}
				}
			}
		})
	}
}
