package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
)

// The shapes of the job with a slow function.
const (
	// direct has the function in the stage after the source.
	direct = "direct"
	// middle has a fast keyed stage on each side of the function's stage.
	middle = "middle"
	// skewed is middle with one key in 90 % of the records.
	skewed = "skewed"
	// deep has the function in the last of 12 keyed stages.
	deep = "deep"
	// call has two fast keyed stages, and a sink that takes the same time for any batch.
	call = "call"
)

// checkpointsPerRun is the number of checkpoints after which a job with a slow function is canceled.
const checkpointsPerRun = 5

func buildSlowJob(s stream.Stream[Event], shape string, delay time.Duration, dir string) {
	key := func(e Event) int64 {
		if shape == skewed && e.Key%10 != 0 {
			return 0
		}
		return e.Key
	}
	ids := []string{"before", "slow", "after"}
	switch shape {
	case direct:
		ids = []string{"slow"}
	case deep:
		ids = strings.Fields("a b c d e f g h i j k slow")
	case call:
		ids = []string{"a", "b"}
	}
	for i, id := range ids {
		keyed := stream.KeyBy(s, func(e Event) int64 { return key(e) + int64(i)*keys })
		s = stream.Process(keyed, id, func(*state.Registry) *sleeper {
			if id != "slow" {
				return &sleeper{}
			}
			return &sleeper{delay, progressFile{dir: dir}}
		})
	}
	if shape == call {
		stream.To(s, "slow", slowSink{Sink: connector.Discard[Event](), sleeper: sleeper{delay, progressFile{dir: dir}}})
		return
	}
	stream.To(s, "discard", connector.Discard[Event]())
}

// sleeper passes on each record after a delay. The sum of its marks is the time slept, in microseconds.
type sleeper struct {
	delay    time.Duration
	progress progressFile
}

func (s *sleeper) Process(ctx *stream.Ctx[int64, Event], e Event) error {
	ctx.Emit(e)
	if s.delay == 0 {
		return nil
	}
	return s.sleep(1, 1)
}

// sleep is the work for some records, of which it could have taken most. Only the used part of its time counts.
func (s *sleeper) sleep(records, most int64) error {
	began := time.Now()
	time.Sleep(s.delay)
	s.progress.records += records
	s.progress.sum += time.Since(began).Microseconds() * records / most
	return s.progress.mark()
}

func (s *sleeper) Close() error { return s.progress.close() }

// slowSink is the sink of the shape call, and its writer.
type slowSink struct {
	connector.Sink[Event, connector.NoCommit]
	connector.Writer[Event, connector.NoCommit]
	sleeper sleeper
}

func (s slowSink) NewWriter(c connector.SinkContext) (_ connector.Writer[Event, connector.NoCommit], err error) {
	s.Writer, err = s.Sink.NewWriter(c)
	return &s, err
}

func (s *slowSink) Write(vals []Event, _ []int64) error {
	return s.sleeper.sleep(int64(len(vals)), 1024)
}

func (s *slowSink) Close() error { return s.sleeper.Close() }

// reportBackPressure prints a table of the checkpoint durations behind slow functions.
func (b *bench) reportBackPressure(ctx context.Context, shapes []string) error {
	const ms = time.Millisecond
	delays := map[string][]time.Duration{direct: {2 * ms, 20 * ms}, middle: {2 * ms, 20 * ms}, skewed: {2 * ms, 20 * ms}, deep: {5 * ms}, call: {20 * ms, 500 * ms}}
	fmt.Println("| Shape | Time per record or call | Median checkpoint | Longest checkpoint | Busiest subtask works |\n|---|---|---|---|---|")
	for _, shape := range shapes {
		if delays[shape] == nil {
			return fmt.Errorf("there is no shape %q: use direct, middle, skewed, deep or call", shape)
		}
		for _, delay := range delays[shape] {
			seconds, busy, err := b.measureBackPressure(ctx, shape, delay)
			if err != nil {
				return fmt.Errorf("%s, %v: %w", shape, delay, err)
			}
			slices.Sort(seconds)
			fmt.Printf("| %s | %d ms | %.1f s | %.1f s | %.0f %% |\n", shape, delay.Milliseconds(), seconds[len(seconds)/2], slices.Max(seconds), 100*busy)
		}
	}
	return nil
}

// measureBackPressure runs a job with an endless backlog. It returns the durations of the checkpoints,
// and the part of the time that the busiest subtask has spent in the function.
func (b *bench) measureBackPressure(ctx context.Context, shape string, delay time.Duration) (seconds []float64, busy float64, err error) {
	ctx, cancel := context.WithTimeout(ctx, b.limit)
	defer cancel()
	dir, err := os.MkdirTemp(b.dir, shape+"-")
	if err != nil {
		return nil, 0, err
	}
	defer os.RemoveAll(dir)
	progressDir := filepath.Join(dir, "progress")
	if err := os.Mkdir(progressDir, 0o700); err != nil {
		return nil, 0, err
	}
	j := job{engine: onFlink, records: 1e12}
	id, err := b.submit(ctx, j, append(b.arguments(j, progressDir, filepath.Join(dir, "checkpoints")), "--shape", shape, "--delay", delay.String()))
	if err != nil {
		return nil, 0, err
	}
	err = poll(ctx, func() (done bool, err error) {
		if _, err = b.cluster.finished(ctx, id); err == nil {
			seconds, err = b.cluster.checkpointSeconds(ctx, id)
		}
		return len(seconds) >= checkpointsPerRun, err
	})
	if err = errors.Join(err, b.cluster.call(ctx, http.MethodPatch, "/jobs/"+id, nil, new(any)), b.cluster.awaitFreeSlots(ctx)); err != nil {
		return nil, 0, err
	}
	p, err := readProgress(progressDir)
	for _, marks := range p {
		first, last := marks[len(marks)/4], marks[len(marks)-2]
		busy = max(busy, float64(last.sum-first.sum)/float64(last.at-first.at))
	}
	return seconds, busy, err
}

// checkpointSeconds returns the durations of a job's completed checkpoints.
func (c cluster) checkpointSeconds(ctx context.Context, id string) (seconds []float64, err error) {
	var checkpoints struct {
		History []struct {
			Status string
			Millis float64 `json:"end_to_end_duration"`
		}
	}
	err = c.call(ctx, http.MethodGet, "/jobs/"+id+"/checkpoints", nil, &checkpoints)
	for _, h := range checkpoints.History {
		if h.Status == "COMPLETED" {
			seconds = append(seconds, h.Millis/1000)
		}
	}
	return seconds, err
}
