//go:build long

package jetstream

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	natsjs "github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/natstest"
)

// fixture is a server with the stream S, whose subjects are s.>.
type fixture struct {
	natstest.Client
	t      *testing.T
	server *natstest.Server
	config natsjs.StreamConfig
	stream natsjs.Stream
	// url is how sources and sinks reach the server.
	url string
}

func newFixture(t *testing.T, settings ...string) *fixture {
	t.Helper()
	return newFixtureOn(t, natstest.Start(t, settings...), 1)
}

func newFixtureOn(t *testing.T, server *natstest.Server, replicas int) *fixture {
	t.Helper()
	f := &fixture{t: t, server: server, config: natsjs.StreamConfig{Name: "S", Subjects: []string{"s.>"}, AllowAtomicPublish: true, Replicas: replicas}}
	f.url = f.server.URL()
	f.Client = natstest.Connect(t, f.url)
	f.stream = f.Create(f.config)
	return f
}

func (f *fixture) change(change func(*natsjs.StreamConfig)) {
	change(&f.config)
	f.stream = f.Create(f.config)
}

// oldest reports whether the server belongs to the oldest series that the connector accepts.
func (f *fixture) oldest() bool { return strings.HasPrefix(f.Conn().ConnectedServerVersion(), "2.12.") }

func (f *fixture) recreate() {
	expect.NoError(f.t, f.DeleteStream(f.t.Context(), "S"))
	f.stream = f.Create(f.config)
}

func (f *fixture) purge(opts ...natsjs.StreamPurgeOpt) {
	expect.NoError(f.t, f.stream.Purge(f.t.Context(), opts...))
}

func wantFatal(t *testing.T, err error, parts ...string) {
	t.Helper()
	expect.Error(t, err, parts...)
	expect.ErrorIs(t, err, connector.ErrFatal)
}

func wantValues(t *testing.T, got, want []string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Fatalf("got %d values %.200s, want %d values %.200s", len(got), fmt.Sprint(got), len(want), fmt.Sprint(want))
	}
}

// numbers returns the numbers from one up to, but not including, another.
func numbers(from, to int) (values []string) {
	for n := from; n < to; n++ {
		values = append(values, strconv.Itoa(n))
	}
	return values
}

func deadline(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

type sourceRun = connectortest.SourceRun[string, Split, Enumeration]

func (f *fixture) source(opts ...SourceOption) *StreamSource[string] {
	return Source("S", codec.String(), append([]SourceOption{URL(f.url)}, opts...)...)
}

func start(t *testing.T, s *StreamSource[string], from *connectortest.SourceSnapshot) *sourceRun {
	t.Helper()
	run, err := connectortest.StartSource(s, 1, from, nil)
	expect.NoError(t, err)
	t.Cleanup(func() { _ = run.Close() })
	return run
}

// monitored returns a context and a logger whose warnings go to log.
func monitored(t *testing.T) (ctx context.Context, logger *slog.Logger, log lines) {
	log = make(lines, 100)
	logger = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	return health.NewContext(deadline(t), health.NewMonitor(logger)), logger, log
}

func startWithLog(t *testing.T, s *StreamSource[string], from *connectortest.SourceSnapshot) (*sourceRun, lines) {
	t.Helper()
	ctx, logger, log := monitored(t)
	run, err := connectortest.StartSource(s, 1, from, &connectortest.Context{Ctx: ctx, Log: logger})
	expect.NoError(t, err)
	t.Cleanup(func() { _ = run.Close() })
	return run, log
}

// wantNext checks the first records of a source.
func wantNext(t *testing.T, s *StreamSource[string], from *connectortest.SourceSnapshot, want ...string) {
	t.Helper()
	run := start(t, s, from)
	expect.NoError(t, run.Count(deadline(t), len(want)))
	wantValues(t, run.Values(), want)
}

func caughtUpAt(run *sourceRun, filter string, s *StreamSource[string]) time.Time {
	at, _ := connector.CaughtUp(run.Reader(0), Split{cursor{Stream: s.config.stream, Filter: filter}}.SplitID())
	return at
}

// awaitCaughtUp runs a source until a new request has shown that each split is at its end.
func awaitCaughtUp(t *testing.T, run *sourceRun, s *StreamSource[string]) {
	t.Helper()
	called := time.Now()
	for _, filter := range s.config.filters {
		stepUntil(t, run, "caught up", func() bool { return caughtUpAt(run, filter, s).After(called) })
	}
}

// readAll runs a source to its end or its first error.
func readAll(t *testing.T, s *StreamSource[string], from *connectortest.SourceSnapshot) ([]string, error) {
	t.Helper()
	run, err := connectortest.StartSource(s, 1, from, nil)
	if err != nil {
		return nil, err
	}
	defer run.Close()
	err = run.Run(deadline(t))
	return run.Values(), err
}

// snapshotAfter returns the snapshot of a source that has emitted n records.
func snapshotAfter(t *testing.T, s *StreamSource[string], n int) *connectortest.SourceSnapshot {
	t.Helper()
	run := start(t, s, nil)
	run.Batch = 1
	expect.NoError(t, run.Count(deadline(t), n))
	snapshot, err := run.Snapshot(1)
	expect.NoError(t, err)
	expect.NoError(t, run.Close())
	return snapshot
}

// stepUntil runs a source until a condition holds that does not wake its reader.
func stepUntil(t *testing.T, run *sourceRun, what string, done func() bool) {
	t.Helper()
	natstest.Await(t, func(context.Context) error {
		for progress := true; progress; {
			var err error
			progress, err = run.Step()
			expect.NoError(t, err)
		}
		if !done() {
			return fmt.Errorf("never %s", what)
		}
		return nil
	})
}

// unassigned returns a snapshot from before the assignment of a bounded split.
func unassigned(t *testing.T, c cursor) *connectortest.SourceSnapshot {
	t.Helper()
	state, err := enumerationCodec{}.Append(nil, Enumeration{enumeration{Stream: c.Stream, Filters: []string{c.Filter}, Bounded: true, Unassigned: []cursor{c}}})
	expect.NoError(t, err)
	return &connectortest.SourceSnapshot{Enumerator: state}
}
