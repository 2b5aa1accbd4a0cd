package main

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestUnreachableBrokersAreReported(t *testing.T) {
	var logged strings.Builder
	tr := newMonitor(&logged)
	ctx, stop := tr.withBrokerTimeout(t.Context())
	defer stop(nil)
	start, refused := time.Now(), errors.New("refused")
	for _, step := range []struct {
		after    time.Duration
		answered bool
		warnings int64
		over     bool
	}{
		{after: 0, warnings: 1},
		{after: 9 * time.Second, warnings: 1},
		{after: 10 * time.Second, warnings: 2},
		{after: 59 * time.Second, warnings: 3},
		{after: 60 * time.Second, answered: true, warnings: 3},
		{after: 61 * time.Second, warnings: 3},
		{after: 120 * time.Second, warnings: 4},
		{after: 121 * time.Second, warnings: 4, over: true},
	} {
		if step.answered {
			tr.answered()
		} else {
			tr.unreachable("host:1", refused, start.Add(step.after))
		}
		if n := tr.warnings.Load(); n != step.warnings || (ctx.Err() != nil) != step.over {
			t.Errorf("after %v: %d warnings, over %v; want %d, %v", step.after, n, ctx.Err() != nil, step.warnings, step.over)
		}
	}
	if err := context.Cause(ctx); !errors.Is(err, refused) || !strings.Contains(err.Error(), "no broker has answered for 1m0s") || !strings.Contains(err.Error(), "host:1") {
		t.Errorf("the run ends with %v", err)
	}
	if !strings.Contains(logged.String(), "broker=host:1 error=refused") {
		t.Errorf("logged %q", logged.String())
	}
}

func TestClientsReportToMonitor(t *testing.T) {
	tr := newMonitor(new(strings.Builder))
	cl, err := kgo.NewClient(kgo.SeedBrokers("127.0.0.1:1"), kgo.WithHooks(tr), kgo.RequestRetries(0))
	if err != nil {
		t.Fatal(err)
	}
	if err := cl.Ping(t.Context()); err == nil || tr.warnings.Load() != 1 || tr.since.IsZero() {
		t.Errorf("no broker is listening: %v, %d warnings, since %v", err, tr.warnings.Load(), tr.since)
	}
	cl.Close()
	f, _ := loadedBroker(t)
	if cl, err = kgo.NewClient(kgo.SeedBrokers(f.kafka.servers), kgo.WithHooks(tr)); err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	if err := cl.Ping(t.Context()); err != nil || !tr.since.IsZero() {
		t.Errorf("after an answer: %v, since %v", err, tr.since)
	}
}

func TestFiguresMentionWarnings(t *testing.T) {
	tr := newMonitor(new(strings.Builder))
	tr.log.With("operator", "in").WithGroup("g").Warn("slow")
	tr.log.Info("not a warning")
	r := latencyResult{Warnings: tr.warnings.Load()}
	if !strings.HasSuffix(r.String(), "1 warnings on standard error: the run was disturbed, so the figures are unreliable") {
		t.Errorf("with a warning: %v", r)
	}
	r.Warnings = 0
	if strings.Contains(r.String(), "warnings") {
		t.Errorf("without any: %v", r)
	}
}
