//go:build long

package reports

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/control/rest"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/host/remote"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/testhost"
	"github.com/weirstream/weir/stream"
)

func bothByKey(first, second events) stream.Connected[keyedEvents, keyedEvents] {
	return stream.Connect(byKey(first), byKey(second))
}

func firstOf(a, _ event) event             { return a }
func firstOfOuter(a event, _ *event) event { return a }
func never(event) bool                     { return false }

// generatedEvents emits n events, or events without end if n is negative, at 100 a second.
func generatedEvents(j *stream.Job, id string, n int64, generate func(int64) event) events {
	return stream.From(j, id, datagen.Source(n, generate, datagen.Rate(100)), inOrder())
}

// numbered generates events with keys of their own, a second apart.
func numbered(prefix string) func(int64) event {
	return func(i int64) event { return event{Key: fmt.Sprint(prefix, i), At: i} }
}

func toReportingSink(s events, id string) { stream.To(s, id, reportingSink{}) }

// reportingSink calls report, unless that is nil, for each record, and writes nothing.
type reportingSink struct {
	report func(connector.SinkContext)
	ctx    connector.SinkContext
}

func (reportingSink) Delivery() connector.Delivery { return connector.AtLeastOnce }
func (reportingSink) CommittableCodec() codec.Codec[connector.NoCommit] {
	return connector.NoCommitCodec{}
}

func (s reportingSink) NewWriter(c connector.SinkContext) (connector.Writer[event, connector.NoCommit], error) {
	return reportingSink{s.report, c}, nil
}

func (reportingSink) NewCommitter(connector.CommitterContext) (connector.Committer[connector.NoCommit], error) {
	return nil, nil
}

func (s reportingSink) Write(all []event, _ []int64) error {
	for range all {
		if s.report != nil {
			s.report(s.ctx)
		}
	}
	return nil
}

func (reportingSink) Flush(context.Context) error                   { return nil }
func (reportingSink) PreCommit(int64) ([]connector.NoCommit, error) { return nil, nil }
func (reportingSink) Committed(int64) error                         { return nil }
func (reportingSink) Close() error                                  { return nil }

func buildGraph(t *testing.T, define func(*stream.Job)) *graph.Graph {
	t.Helper()
	j := stream.NewJob("test")
	define(j)
	g, err := j.Build()
	expect.NoError(t, err)
	logContent(g, true) // The tests check the keys in warnings.
	return g
}

func logContent(g *graph.Graph, enabled bool) {
	for _, n := range g.Nodes {
		n.Failures.LogContent = enabled
	}
}

// watchedJob is a running job on either host, with its warnings.
type watchedJob struct {
	t      *testing.T
	report func() rest.Report
	// done is closed when the job has ended with err.
	done chan struct{}
	err  error

	mu  sync.Mutex
	log strings.Builder
}

func (j *watchedJob) Write(line []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.log.Write(line)
}

func (j *watchedJob) logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(j, &slog.HandlerOptions{Level: slog.LevelWarn}))
}

// warnings returns the lines of the log that have all the parts.
func (j *watchedJob) warnings(parts ...string) []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(strings.Lines(j.log.String())), func(line string) bool {
		return slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(line, part) })
	})
}

// background calls run until the test ends.
func (j *watchedJob) background(ctx context.Context, run func(context.Context) error) {
	j.done = make(chan struct{})
	go func() {
		defer close(j.done)
		j.err = run(ctx)
	}()
	j.t.Cleanup(func() { <-j.done })
}

// startEmbedded suits virtual time.
func startEmbedded(t *testing.T, g *graph.Graph) *watchedJob {
	recorder := observe.NewRecorder(time.Now)
	j := &watchedJob{t: t, report: recorder.Report}
	engine, err := local.New(g, local.Options{Parallelism: 2, Logger: j.logger(), Restart: checkpoint.FixedDelay{}})
	expect.NoError(t, err)
	j.background(observe.NewContext(t.Context(), recorder), engine.Run)
	return j
}

// startOnCluster reads the report from the gauge that Flink would show.
func startOnCluster(t *testing.T, g *graph.Graph) *watchedJob {
	j := &watchedJob{t: t}
	spec := remote.Job{
		Graph: g, Parallelism: 2, ShareVertices: new(true), Logger: j.logger(),
		Checkpoint: checkpoint.Options{Dir: t.TempDir(), Interval: time.Minute},
	}
	plan, err := testhost.PlanOf(spec)
	expect.NoError(t, err)
	launch := testhost.Goroutines(func(int) remote.Job { return spec })
	host := testhost.New(testhost.Config{Plan: plan, JobID: "first", Launch: launch})
	j.report = func() rest.Report {
		text, published := host.MasterGauge("job", "summary").(string)
		if !published {
			return rest.Report{}
		}
		summary, err := observe.DecodeSummary(text)
		expect.NoError(t, err)
		return summary.Report
	}
	j.background(t.Context(), host.Run)
	return j
}

// await waits until check returns nil, and otherwise fails with its last error.
func (j *watchedJob) await(check func(rest.Report) error) rest.Report {
	j.t.Helper()
	ctx, cancel := context.WithTimeout(j.t.Context(), 2*time.Minute)
	defer cancel()
	for {
		r := j.report()
		err := check(r)
		if err == nil {
			return r
		}
		select {
		case <-j.done:
			j.t.Fatalf("%v; the job has ended: %v", err, j.err)
		default:
		}
		if !backoff.Sleep(ctx, 100*time.Millisecond) {
			j.t.Fatalf("%v\n%s\n%s", err, strings.Join(observe.BalanceLines(r.Operators), "\n"), j.warnings())
		}
	}
}

// awaitFinding waits for the finding of a rule.
func (j *watchedJob) awaitFinding(rule string) (r rest.Report, finding rest.Finding) {
	j.t.Helper()
	r = j.await(func(r rest.Report) error {
		i := slices.IndexFunc(r.Findings, func(x rest.Finding) bool { return x.Rule == rule })
		if i < 0 {
			return errors.New("no finding has the rule " + rule)
		}
		finding = r.Findings[i]
		return nil
	})
	return r, finding
}

func (j *watchedJob) finish() {
	j.t.Helper()
	<-j.done
	expect.NoError(j.t, j.err)
}

func (j *watchedJob) wantWarnings(n int, parts ...string) {
	j.t.Helper()
	if got := len(j.warnings(parts...)); got != n {
		j.t.Errorf("%d warnings have %q, want %d: %s", got, parts, n, j.warnings())
	}
}

// recordsOf returns the records that an operator's balance has for a reason.
func recordsOf(r rest.Report, operator, reason string) int64 {
	for _, o := range r.Operators {
		if o.ID != operator || o.Outcomes == nil {
			continue
		}
		for _, count := range o.Outcomes.Reasons {
			if count.Reason == reason {
				return count.Records
			}
		}
	}
	return 0
}
