package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"
)

// scenario is one run of the quickstart. It produces the input, makes the job fail and crash, and
// reads the output.
type scenario struct {
	options  *options
	broker   *broker
	traffic  *traffic
	want     *reference
	producer *producer
	child    *child
	logf     func(format string, args ...any)
}

// run executes the steps in order and returns the job's complete output.
func (s *scenario) run(ctx context.Context) (*output, error) {
	for _, step := range []func(context.Context) error{
		s.firstCheckpoint, s.injectError, s.crash, s.produceRest, s.awaitResults, s.produceLate, s.suspend,
	} {
		if err := step(ctx); err != nil {
			return nil, err
		}
	}
	return s.readAll(ctx)
}

// produce writes the clicks in the range [from, to), given in percent of all clicks.
func (s *scenario) produce(ctx context.Context, from, to int) error {
	n := len(s.traffic.clicks)
	cs := s.traffic.clicks[n*from/100 : n*to/100]
	if err := s.producer.produce(ctx, cs); err != nil {
		return err
	}
	s.logf("producer   sent %s clicks, %d %% of the input so far", thousands(len(cs)), to)
	return nil
}

// firstCheckpoint starts the job and waits until the job has read records and completed a
// checkpoint.
func (s *scenario) firstCheckpoint(ctx context.Context) error {
	if err := s.child.start(); err != nil {
		return err
	}
	if s.options.flink == "" {
		s.logf("job        started as process %d, parallelism %d", s.child.process.Process.Pid, s.options.parallelism)
	}
	if err := s.produce(ctx, 0, 25); err != nil {
		return err
	}
	return s.child.await(ctx, func(h *history) bool { return h.checkpoints > 0 && h.readCurrent > 0 })
}

// injectError produces the part of the input that contains the marked click, and waits until the
// job has restarted and completed another checkpoint.
func (s *scenario) injectError(ctx context.Context) error {
	if err := s.produce(ctx, 25, 50); err != nil {
		return err
	}
	return s.child.await(ctx, func(h *history) bool { return h.failures > 0 && h.sinceFailure > 0 })
}

// crash kills the job while clicks are being produced, after a random delay of up to two checkpoint
// intervals.
func (s *scenario) crash(ctx context.Context) error {
	produced := make(chan error, 1)
	go func() { produced <- s.produce(ctx, 50, 90) }()
	random := rand.New(rand.NewPCG(s.options.seed, 1))
	select {
	case <-time.After(time.Duration(random.Int64N(int64(2 * checkpointInterval)))):
	case <-ctx.Done():
		<-produced
		return context.Cause(ctx)
	}
	kill := s.killAndStart
	if s.options.flink != "" {
		kill = s.child.killWorker
	}
	return errors.Join(kill(ctx), <-produced)
}

// killAndStart kills the job's process, and runs the same command again.
func (s *scenario) killAndStart(context.Context) error {
	if err := s.child.kill(); err != nil {
		return err
	}
	h := s.child.currentHistory()
	s.logf("kill       sent SIGKILL to process %d after %s records; the last checkpoint is %d", s.child.process.Process.Pid, thousands(int(h.readCurrent)), h.last)
	if err := s.child.start(); err != nil {
		return err
	}
	s.logf("job        started again with the same command, as process %d", s.child.process.Process.Pid)
	return nil
}

// produceRest produces the clicks that were held back so that the crash happens before the end of
// the input, and then the records that close the windows.
func (s *scenario) produceRest(ctx context.Context) error {
	if err := s.produce(ctx, 90, 100); err != nil {
		return err
	}
	return s.producer.produce(ctx, s.traffic.closing)
}

// awaitResults waits until there is a result for every page and window.
func (s *scenario) awaitResults(ctx context.Context) error {
	if err := s.awaitOutput(ctx, func(o *output) bool { return s.complete(o.results) }); err != nil {
		return err
	}
	s.logf("results    received all %s window results", thousands(len(s.want.windows)))
	return nil
}

// complete reports whether results contains every expected page and window at least once.
func (s *scenario) complete(results []result) bool {
	if len(results) < len(s.want.windows) {
		return false
	}
	seen := make(map[pageWindow]bool, len(results))
	for _, r := range results {
		key := pageWindow{r.Page, r.Start}
		if _, ok := s.want.windows[key]; ok {
			seen[key] = true
		}
	}
	return len(seen) == len(s.want.windows)
}

// produceLate produces records whose windows are all closed, and waits until they appear in the
// produceLate topic.
func (s *scenario) produceLate(ctx context.Context) error {
	if err := s.producer.produce(ctx, s.traffic.late); err != nil {
		return err
	}
	s.logf("producer   sent %d late records, for windows that are already closed; %d of them are duplicates",
		len(s.traffic.late), len(s.traffic.late)-len(s.want.late))
	return s.awaitOutput(ctx, func(o *output) bool { return len(o.late) >= len(s.want.late) })
}

// awaitOutput reads committed output until enough returns true.
func (s *scenario) awaitOutput(ctx context.Context, enough func(*output) bool) error {
	c, err := s.broker.consumer()
	if err != nil {
		return err
	}
	defer c.close()
	if err := c.until(ctx, enough); err != nil {
		return fmt.Errorf("waiting for output (%d results and %d late records so far): %w", len(c.read.results), len(c.read.late), err)
	}
	return nil
}

func (s *scenario) suspend(ctx context.Context) error {
	if err := s.child.suspend(ctx); err != nil {
		return err
	}
	s.logf("job        suspended with a final snapshot")
	return nil
}

// readAll reads the output topics again, from beginning to end.
func (s *scenario) readAll(ctx context.Context) (*output, error) {
	c, err := s.broker.consumer()
	if err != nil {
		return nil, err
	}
	defer c.close()
	if err := c.toEnd(ctx); err != nil {
		return nil, fmt.Errorf("checking the output: %w", err)
	}
	return &c.read, nil
}
