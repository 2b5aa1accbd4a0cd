package connectortest

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/writeahead"
)

func databaseCase(delivery connector.Delivery, fault string) SinkCase[int, string] {
	d := newDatabase(fault)
	return SinkCase[int, string]{
		Sink:   func() connector.Sink[int, string] { return databaseSink{d, delivery} },
		Record: func(n int) int { return n },
		Read:   d.read, Idempotent: true,
	}
}

func writeAheadCase(fault string, opts ...writeahead.Option) SinkCase[int64, writeahead.Committable] {
	p := databasePublisher{newDatabase(fault)}
	open := func(context.Context, connector.CommitterContext) (writeahead.Publisher[int64], error) { return p, nil }
	return SinkCase[int64, writeahead.Committable]{
		Sink: func() connector.Sink[int64, writeahead.Committable] {
			if fault == "no marker" {
				return writeahead.Idempotent(codec.Int64(), p.Publish, opts...)
			}
			return writeahead.New(codec.Int64(), open, opts...)
		},
		Record: func(n int) int64 { return int64(n) },
		Read:   p.read,
	}
}

func TestSinkSuitePassesCorrectSinks(t *testing.T) {
	for _, delivery := range []connector.Delivery{connector.None, connector.AtLeastOnce, connector.ExactlyOnce} {
		t.Run(delivery.String(), func(t *testing.T) {
			TestSink(t, func(*testing.T) SinkCase[int, string] { return databaseCase(delivery, "") })
		})
	}
	t.Run("write-ahead", func(t *testing.T) {
		TestSink(t, func(*testing.T) SinkCase[int64, writeahead.Committable] { return writeAheadCase("") })
	})
}

// failureRecorder keeps the first fatal message instead of failing the test.
type failureRecorder struct {
	testing.TB
	message string
}

func (r *failureRecorder) Fatalf(format string, args ...any) {
	if r.message == "" {
		r.message = fmt.Sprintf(format, args...)
	}
	runtime.Goexit()
}

// failureOf runs a subtest of the suite in virtual time and returns its failure, or "".
func failureOf[T, C any](t *testing.T, scenario string, c SinkCase[T, C]) (message string) {
	scenarios := sinkScenarios()
	s := scenarios[slices.IndexFunc(scenarios, func(s sinkScenario) bool { return s.name == scenario })]
	synctest.Test(t, func(t *testing.T) {
		recorder, done := &failureRecorder{TB: t}, make(chan struct{})
		go func() {
			defer close(done)
			s.run(recorder, c.untyped(t))
		}()
		<-done
		message = recorder.message
	})
	return message
}

func wantFailure(t *testing.T, failure, want string) {
	t.Helper()
	if cause, _, _ := strings.Cut(failure, "\n"); !strings.Contains(cause, want) {
		t.Errorf("the suite's failure is %q, want %q", cause, want)
	}
}

func TestSinkSuiteFindsPlantedFaults(t *testing.T) {
	const once, atLeastOnce = connector.ExactlyOnce, connector.AtLeastOnce
	for _, c := range []struct {
		delivery              connector.Delivery
		fault, scenario, want string
	}{
		{once, "commit twice", "RepeatedCommit", "is duplicated"},
		{once, "commit twice", "Crash", "is duplicated"},
		{once, "commit twice", "Random", "is duplicated"},
		{once, "reject a repeated commit", "CrashInRecovery", "transaction lost"},
		{once, "check only the first committable", "Crash", "is lost"},
		{once, "commit in PreCommit", "Checkpoints", "no completed checkpoint covers it"},
		{once, "replace the output", "Checkpoints", "is lost"},
		{once, "abort in Close", "Failure", "transaction lost"},
		{once, "commit in Close", "Failure", "no completed checkpoint covers it"},
		{once, "ignore stillNewest", "FencedSweep", "transaction lost"},
		{once, "list after stillNewest", "FencedSweep", "transaction lost"},
		{once, "sweep the own attempt", "Checkpoints", "transaction lost"},
		{once, "lose the tail", "EndOfInput", "is lost"},
		{once, "name without the attempt", "Crash", "is lost"},
		{once, "name by checkpoint", "FencedWriter", "no completed checkpoint covers it"},
		{once, "name without the lineage", "Savepoint", "is lost"},
		{once, "name for a fixed parallelism", "Rescale", "is lost"},
		{once, "retain the slice", "EndOfInput", "must not retain the slices"},
		{once, "hang", "EndOfInput", "Flush hangs"},
		{atLeastOnce, "flush only at the end", "Checkpoints", "is lost"},
		{atLeastOnce, "lose the tail", "EndOfInput", "is lost"},
		{atLeastOnce, "append instead of upsert", "Crash", "SinkCase.Idempotent"},
		{connector.None, "lose the tail", "EndOfInput", "is lost"},
	} {
		t.Run(fmt.Sprint(c.delivery, "/", c.fault, "/", c.scenario), func(t *testing.T) {
			wantFailure(t, failureOf(t, c.scenario, databaseCase(c.delivery, c.fault)), c.want)
		})
	}
}

func TestSinkSuiteFindsWriteAheadFaults(t *testing.T) {
	wantFailure(t, failureOf(t, "FencedCommit", writeAheadCase("no compare-and-set")), "is duplicated")
	wantFailure(t, failureOf(t, "CrashInCommit", writeAheadCase("no marker")), "is duplicated")
}

func TestSinkSuiteFindsRecordsThatDisappear(t *testing.T) {
	c := databaseCase(connector.AtLeastOnce, "")
	read := c.Read
	c.Read = func() ([]int, error) {
		numbers, err := read()
		return numbers[max(0, len(numbers)-10):], err
	}
	wantFailure(t, failureOf(t, "Checkpoints", c), "has disappeared")
}

func TestSinkSuiteWaitsForRecordsToBecomeVisible(t *testing.T) {
	c := databaseCase(connector.ExactlyOnce, "")
	read, previous := c.Read, []int(nil)
	c.Read = func() (numbers []int, err error) {
		numbers = previous
		previous, err = read()
		return numbers, err
	}
	if failure := failureOf(t, "Rescale", c); failure != "" {
		t.Error(failure)
	}
}

func TestDelayedSinkMustPublishOnlyAfterFinish(t *testing.T) {
	for _, scenario := range []string{"EndOfInput", "Checkpoints"} {
		c := databaseCase(connector.AtLeastOnce, "flush only at the end")
		c.Delayed = true
		if failure := failureOf(t, scenario, c); failure != "" {
			t.Error(failure)
		}
	}
	c := databaseCase(connector.AtLeastOnce, "flush only at the end")
	c.Delayed = true
	wantFailure(t, failureOf(t, "Crash", c), "is lost")
}

// These writers block in Write until the previous checkpoint is committed.
func TestSinkSuiteCommitsWhileAWriterBlocks(t *testing.T) {
	for _, s := range sinkScenarios() {
		c := writeAheadCase("", writeahead.MaxBacklog(1), writeahead.SegmentBytes(30), writeahead.MaxBatchBytes(1))
		if failure := failureOf(t, s.name, c); failure != "" {
			t.Errorf("%s: %s", s.name, failure)
		}
	}
}

// stubbornSink has committers that retry forever once a newer committer exists.
type stubbornSink struct {
	databaseSink
	newest *connector.CommitterContext
}

type stubbornCommitter struct {
	*databaseCommitter
	newest *connector.CommitterContext
}

func (s stubbornSink) NewCommitter(ctx connector.CommitterContext) (connector.Committer[string], error) {
	*s.newest = ctx
	return stubbornCommitter{&databaseCommitter{s.database, ctx}, s.newest}, nil
}

func (c stubbornCommitter) Commit(ctx context.Context, ids []string) error {
	if *c.newest != c.ctx {
		<-ctx.Done()
		return ctx.Err()
	}
	return c.databaseCommitter.Commit(ctx, ids)
}

func TestSinkSuiteCancelsAFencedCallThatKeepsRetrying(t *testing.T) {
	c := databaseCase(connector.ExactlyOnce, "")
	sink := stubbornSink{c.Sink().(databaseSink), new(connector.CommitterContext)}
	c.Sink = func() connector.Sink[int, string] { return sink }
	if failure := failureOf(t, "FencedCommit", c); failure != "" {
		t.Error(failure)
	}
}
