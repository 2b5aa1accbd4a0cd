package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/term"

	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

const (
	// liveRate is the number of clicks per second. They are produced every liveTick.
	liveRate = 500
	liveTick = 50 * time.Millisecond
	// liveRetention bounds the memory of the in-process broker.
	liveRetention = 10 * time.Minute
	// shownPage is the page whose results are printed.
	shownPage = "/page/00"
)

// liveTiming makes the first results appear within seconds, and keeps the state small.
var liveTiming = timing{size: 10 * time.Second, slide: 2 * time.Second, disorder: 500 * time.Millisecond, dedupeTTL: time.Minute, checkpoints: time.Second}

// watch runs the job on live input until ctx ends or the job is stopped from its dashboard. The
// broker and the job run in this process, so no other process can be left behind.
func watch(ctx context.Context, o *options, out io.Writer) (err error) {
	s := &scenario{options: o, logf: newLogf(out, time.Now())}
	if s.broker, err = openBroker(ctx, o.servers, liveRetention); err != nil {
		return err
	}
	defer s.broker.close()
	s.logf("broker     %s", s.broker.describe())
	work, err := os.MkdirTemp("", "weir-quickstart-")
	if err != nil {
		return err
	}
	if err := s.runLive(ctx, work); err != nil {
		return fmt.Errorf("%w\n(the checkpoints are in %s)", err, work)
	}
	if o.keep {
		s.logf("cleanup    kept the checkpoints in %s", work)
		return nil
	}
	return s.cleanUp(work, true)
}

// runLive runs the job, the producer and the consumer until ctx ends or one of them ends.
func (s *scenario) runLive(ctx context.Context, work string) error {
	addr, err := dashboardAddress(s.options.port)
	if err != nil {
		return err
	}
	j := &job{servers: s.broker.servers, clicks: s.broker.topics.clicks, results: s.broker.topics.results, late: s.broker.topics.late}
	lasting := context.WithoutCancel(ctx) // The end of ctx would cancel the job without a final snapshot.
	running, err := runner.Start(lasting, "quickstart", func(s *stream.Job) { j.buildWith(s, liveTiming) },
		runner.WithParallelism(s.options.parallelism), runner.WithHTTP(addr), runner.WithOption("execution.checkpointing.dir", work),
		runner.WithEnvironment(os.Environ()),
		runner.WithLogger(slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))))
	if err != nil {
		return err
	}
	// If the job fails to start, Stop returns the cause.
	if running.WaitRunning(ctx) == nil {
		s.logf("job        running with parallelism %d on %d clicks per second; press Ctrl-C to stop", s.options.parallelism, liveRate)
		s.showDashboard(running.DashboardLink())
		err = s.feedAndShow(ctx, running.Done())
	}
	switch stopErr := running.Stop(lasting); {
	case errors.Is(stopErr, runner.ErrCanceled):
		s.logf("job        canceled")
	case stopErr != nil:
		return errors.Join(err, stopErr)
	default:
		s.logf("job        stopped")
	}
	return err
}

// showDashboard prints the link to the dashboard. Only a terminal gets the token in it, because other output may be a log.
func (s *scenario) showDashboard(link string) {
	address, _, hasToken := strings.Cut(link, "#")
	if !hasToken || term.IsTerminal(int(os.Stdout.Fd())) {
		s.logf("dashboard  %s", link)
		return
	}
	s.logf("dashboard  %s", address)
	s.logf("token      for a link that signs in, run: go run ./cmd/weir dashboard quickstart")
}

// dashboardAddress returns the loopback address with the given port if it is free, and otherwise with
// a port that the system chooses.
func dashboardAddress(port int) (string, error) {
	listener, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
	if err != nil {
		if listener, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			return "", fmt.Errorf("choosing a port for the dashboard: %w", err)
		}
	}
	return listener.Addr().String(), listener.Close()
}

// feedAndShow produces clicks and prints results until ctx ends or ended is closed. It returns the
// first error of the producer or the consumer.
func (s *scenario) feedAndShow(ctx context.Context, ended <-chan struct{}) error {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	inner, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	failed := make(chan error, 2)
	tasks.Go(func() { failed <- s.produceLive(inner) })
	tasks.Go(func() { failed <- s.showResults(inner) })
	select {
	case err := <-failed:
		return err
	case <-ended:
	case <-ctx.Done():
	}
	return nil
}

// produceLive produces clicks whose event time is just before the current time, until ctx ends.
func (s *scenario) produceLive(ctx context.Context) error {
	p, err := s.broker.producer()
	if err != nil {
		return err
	}
	defer p.close()
	g := &generator{rand: rand.New(rand.NewPCG(s.options.seed, 2))}
	ticker := time.NewTicker(liveTick)
	defer ticker.Stop()
	for {
		if err := p.produce(ctx, g.live(time.Now(), int(liveRate*liveTick/time.Second), liveTiming.disorder)); err != nil {
			return err
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// showResults prints the committed results of one page, until ctx ends.
func (s *scenario) showResults(ctx context.Context) error {
	c, err := s.broker.consumer()
	if err != nil {
		return err
	}
	defer c.close()
	for {
		if err := c.poll(ctx); err != nil {
			return err
		}
		for _, r := range c.read.results {
			if r.Page == shownPage {
				s.logf("result     %s, %s to %s: %s requests, p75 %.1f ms, p99 %.1f ms", r.Page,
					time.UnixMilli(r.Start).Format(time.TimeOnly), time.UnixMilli(r.End).Format(time.TimeOnly), thousands(int(r.Count)), r.P75, r.P99)
			}
		}
		c.read = output{}
	}
}
