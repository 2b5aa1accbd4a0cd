//go:build long

package jetstream

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	natsjs "github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestRealPositions(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	got, err := readAll(t, f.source(Until(Latest())), nil)
	expect.NoError(t, err)
	wantValues(t, got, nil)
	for _, v := range numbers(1, 7) {
		f.Put("s.a", v)
	}
	fourth, err := f.stream.GetMsg(t.Context(), 4)
	expect.NoError(t, err)
	for _, c := range []struct {
		from, to Position
		want     []string
	}{
		{Earliest(), Sequence(3), numbers(1, 3)},
		{Sequence(5), Latest(), numbers(5, 7)},
		{Timestamp(fourth.Time), Latest(), numbers(4, 7)},
		{Timestamp(time.Time{}), Timestamp(fourth.Time), numbers(1, 4)},
		{Timestamp(fourth.Time.Add(time.Hour)), Latest(), nil},
		{Latest(), Earliest(), nil},
	} {
		got, err := readAll(t, f.source(StartAt(c.from), Until(c.to)), nil)
		expect.NoError(t, err)
		wantValues(t, got, c.want)
	}
	_, err = readAll(t, f.source(StartAt(Sequence(8))), nil)
	wantFatal(t, err, "ends at sequence 6")

	ctx := jobcontext.With(t.Context(), func(v *jobcontext.Values) { v.StartTime = &jobcontext.StartTime{At: fourth.Time} })
	run, err := connectortest.StartSource(f.source(Until(Latest())), 1, nil, &connectortest.Context{Ctx: ctx})
	expect.NoError(t, err)
	defer run.Close()
	expect.NoError(t, run.Run(deadline(t)))
	wantValues(t, run.Values(), numbers(4, 7))
	if got := run.Records()[0].Time; got != fourth.Time.UnixMilli() {
		t.Errorf("the timestamp is %d, want %d", got, fourth.Time.UnixMilli())
	}
}

func TestRealStartTimeLeavesNoGap(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for _, v := range numbers(1, 4) {
		f.Put("s.a", v)
	}
	second, err := f.stream.GetMsg(t.Context(), 2)
	expect.NoError(t, err)
	read := func(from time.Time, opts ...SourceOption) ([]string, error) {
		return readAll(t, f.source(append(opts, StartAt(Timestamp(from)), Until(Latest()))...), nil)
	}
	wantRead := func(want []string, from time.Time, opts ...SourceOption) {
		t.Helper()
		got, err := read(from, opts...)
		expect.NoError(t, err)
		wantValues(t, got, want)
	}
	early := second.Time.Add(-time.Hour)
	f.purge(natsjs.WithPurgeSequence(2))
	_, err = read(early)
	wantFatal(t, err, "gap", "jetstream.SkipMissing")
	wantRead(numbers(2, 4), early, SkipMissing())
	wantRead(numbers(2, 4), second.Time)

	f.change(func(c *natsjs.StreamConfig) { c.MaxMsgsPerSubject = 1 })
	wantRead(numbers(3, 4), early)

	f.change(func(c *natsjs.StreamConfig) { c.MaxMsgsPerSubject = -1 })
	f.purge()
	_, err = read(early)
	wantFatal(t, err, "gap")
	wantRead(nil, second.Time.Add(time.Hour))
}

func TestOtherInputOfAFinishedSource(t *testing.T) {
	stored, err := enumerationCodec{}.Append(nil, Enumeration{enumeration{Stream: "S", Filters: []string{"s.a"}, Bounded: true}})
	expect.NoError(t, err)
	for want, s := range map[string]*StreamSource[string]{
		"the subjects [s.a] of stream S starting at earliest until latest": Source("S", codec.String(), Subjects("s.a"), Until(Latest())),
		"the subjects [s.b] of stream S starting at earliest":              Source("S", codec.String(), Subjects("s.b")),
		"the subjects [s.a] of stream T starting at sequence 2":            Source("T", codec.String(), Subjects("s.a"), StartAt(Sequence(2))),
	} {
		input := inputCodec{config: &s.config}
		change, err := input.InputChange(t.Context(), stored)
		if got := input.DescribeInput(); got != want || err != nil || (change == "") != s.Bounded() {
			t.Errorf("%s: described as %q, with the change %q, %v", want, got, change, err)
		}
	}
}

func TestRealSourceRefusals(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.Put("s.a", "1")
	f.Create(natsjs.StreamConfig{Name: "QUEUE", Retention: natsjs.WorkQueuePolicy})
	f.Create(natsjs.StreamConfig{Name: "INTEREST", Retention: natsjs.InterestPolicy})
	snapshot := snapshotAfter(t, f.source(Subjects("s.a")), 1)
	for _, c := range []struct {
		source *StreamSource[string]
		from   *connectortest.SourceSnapshot
		want   string
	}{
		{Source("QUEUE", codec.String(), URL(f.url)), nil, "limits retention"},
		{Source("INTEREST", codec.String(), URL(f.url)), nil, "limits retention"},
		{Source("ABSENT", codec.String(), URL(f.url)), nil, "ABSENT does not exist"},
		{Source("s.a", codec.String(), URL(f.url)), nil, "not the name of a stream"},
		{Source[string]("S", nil, URL(f.url)), nil, "is nil"},
		{f.source(Subjects("s.*.b", "s.a.>")), nil, "overlap"},
		{f.source(Subjects("s.>.a")), nil, "not a subject filter"},
		{f.source(Subjects("t.a")), nil, "matches none"},
		{f.source(Subjects("s.*")), snapshot, "overlaps an earlier filter"},
		{f.source(Subjects("s.a", "t.a")), snapshot, "matches none"},
		{Source("QUEUE", codec.String(), URL(f.url), Subjects("s.a")), snapshot, "another stream"},
		{f.source(Subjects("s.a", "s.b"), Until(Latest())), unassigned(t, cursor{Stream: "S", Filter: "s.a", Next: 1}), "cannot change its filters"},
		{f.source(Subjects("s.a"), Until(Latest())), snapshot, "jetstream.Until"},
	} {
		_, err := readAll(t, c.source, c.from)
		wantFatal(t, err, c.want)
	}
}

func TestRealFiltersChangeAtARestore(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var snapshot *connectortest.SourceSnapshot
	for i, step := range []struct{ filters, want []string }{
		{[]string{"s.b"}, []string{"b0"}},
		{[]string{"s.a", "s.b"}, []string{"a0", "a1", "b1"}},
		{[]string{"s.b"}, []string{"b2"}},
		{[]string{"s.b"}, []string{"b3"}},
		{[]string{"s.a", "s.b"}, []string{"a2", "a3", "a4", "b4"}},
	} {
		f.Put("s.a", fmt.Sprint("a", i))
		f.Put("s.b", fmt.Sprint("b", i))
		run, err := connectortest.StartSource(f.source(Subjects(step.filters...), StartAt(Sequence(2))), 1+i%2, snapshot, nil)
		expect.NoError(t, err)
		expect.NoError(t, run.Count(deadline(t), len(step.want)))
		snapshot, err = run.Snapshot(1)
		expect.NoError(t, errors.Join(err, run.Close()))
		wantValues(t, slices.Sorted(slices.Values(run.Values())), step.want)
	}
}

func TestRealMessagesAndBadRecords(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	_, err := f.PublishMsg(t.Context(), &nats.Msg{Subject: "s.a", Data: []byte(`"x"`), Header: nats.Header{"Trace": {"7"}}})
	expect.NoError(t, err)
	f.Put("s.b", "bad", `"y"`)
	got, err := readAll(t, SourceFunc("S", func(m *Message, emit func(string, int64)) error {
		emit(fmt.Sprint(m.Sequence, m.Subject, m.Header), m.Millis())
		if string(m.Data) == "bad" {
			return errors.New("bad")
		}
		return nil
	}, URL(f.url), Until(Latest()), SkipUndecodable()), nil)
	expect.NoError(t, err)
	wantValues(t, got, []string{"1s.amap[Trace:[7]]", "3s.bmap[]"})

	json := func(opts ...SourceOption) *StreamSource[string] {
		return Source("S", codec.JSON[string](), append(opts, URL(f.url), Until(Latest()))...)
	}
	_, err = readAll(t, json(), nil)
	expect.Error(t, err, "S[>] at sequence 2", "jetstream.SkipUndecodable")
	var handled []string
	got, err = readAll(t, json(OnUndecodable(func(m Message, _ error) error { handled = append(handled, string(m.Data)); return nil })), nil)
	expect.NoError(t, err)
	wantValues(t, append(got, handled...), []string{"x", "y", "bad"})

	var aside []string
	ctx := jobcontext.With(t.Context(), func(v *jobcontext.Values) { v.BadRecords = setAsideInto(&aside) })
	run, err := connectortest.StartSource(json(), 1, nil, &connectortest.Context{Ctx: ctx})
	expect.NoError(t, err)
	defer run.Close()
	expect.NoError(t, run.Run(deadline(t)))
	wantValues(t, append(run.Values(), aside...), []string{"x", "y", "sequence 2"})
}

// Messages of other subjects are no lag, and a filter without messages still reaches the end of the stream.
func TestRealProgressOfAFilter(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.Put("s.a", numbers(0, 3)...)
	f.Put("s.other", numbers(0, 20)...)
	const split = "S[s.a]"
	run := start(t, f.source(Subjects("s.a")), nil)
	reader := run.Reader(0)
	if n, _ := connector.InitialBacklog(reader); n != -1 {
		t.Errorf("the backlog is %d before the assignment", n)
	}
	caughtUp := func() bool { at, _ := connector.CaughtUp(reader, split); return !at.IsZero() }
	lagIs := func(want int64) func() bool {
		return func() bool { lag, set := run.Context.Gauge(lagGauge, split); return set && lag == want }
	}
	stepUntil(t, run, "caught up", caughtUp)
	if n, _ := connector.InitialBacklog(reader); n != 0 {
		t.Errorf("the backlog is %d at the end", n)
	}
	expect.NoError(t, run.Pause(0, []string{split}, nil))
	f.Put("s.a", numbers(3, 8)...)
	f.Put("s.other", numbers(0, 20)...)
	tail := reader.(connector.Tail)
	end, err := tail.End(t.Context())
	expect.NoError(t, err)
	stepUntil(t, run, "a lag of 5", lagIs(5))
	if tail.Reached(end) {
		t.Error("a paused split has reached the end")
	}
	expect.NoError(t, run.Pause(0, nil, []string{split}))
	stepUntil(t, run, "at the end", func() bool { return tail.Reached(end) })
	stepUntil(t, run, "without lag", lagIs(0))
	wantValues(t, run.Values(), numbers(0, 8))

	// The position has passed the other subjects, so their deletion is no loss.
	snapshot, err := run.Snapshot(1)
	expect.NoError(t, err)
	f.server.Kill()
	stepUntil(t, run, "with an unknown lag", func() bool { _, set := run.Context.Gauge(lagGauge, split); return !set && !caughtUp() })
	expect.NoError(t, run.Close())
	f.server.Restart()
	f.Put("s.a", "8")
	f.purge(natsjs.WithPurgeKeep(1))
	run = start(t, f.source(Subjects("s.a")), snapshot)
	expect.NoError(t, run.Count(deadline(t), 1))
	wantValues(t, run.Values(), []string{"8"})
}

func TestRealLargeMessages(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "max_payload: 8MB")
	want := slices.Repeat([]string{string(make([]byte, 6<<20))}, 4)
	f.Put("s.a", want...)
	got, err := readAll(t, f.source(Until(Latest())), nil)
	expect.NoError(t, err)
	wantValues(t, got, want)
}

func setAsideInto(positions *[]string) *jobcontext.BadRecords {
	return &jobcontext.BadRecords{HasDir: true, SetAside: func(_ context.Context, r jobcontext.BadRecord) error {
		*positions = append(*positions, r.Position)
		return nil
	}}
}
