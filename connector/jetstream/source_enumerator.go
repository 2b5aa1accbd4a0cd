package jetstream

import (
	"context"
	"slices"

	natsjs "github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/connector"
)

// startAgain is the remedy for a stored position that cannot be used.
const startAgain = "give the source another id and start with --allow-non-restored-state, which keeps the job's other state, or start with --fresh"

// enumerator makes one split for each filter when the job first starts. A filter's reader follows from its index.
type enumerator struct {
	ctx    connector.EnumeratorContext[Split]
	config *sourceConfig
	start  Position
	state  enumeration
}

func newEnumerator(ctx connector.EnumeratorContext[Split], c *sourceConfig, restored *Enumeration) (connector.Enumerator[Split, Enumeration], error) {
	if c.err != nil {
		return nil, c.err
	}
	e := &enumerator{ctx: ctx, config: c, start: c.start}
	if restored != nil {
		e.state = restored.stored
		e.state.Unassigned = slices.Clone(e.state.Unassigned)
	}
	switch was := &e.state; {
	case !was.started():
	case was.Stream != c.stream || !slices.Equal(was.Filters, c.filters):
		return nil, fatalf("the snapshot holds positions for the subjects %v of stream %s, but the source now reads %v of %s; "+
			"undo the change and read further subjects with a second source, or %s", was.Filters, was.Stream, c.filters, c.stream, startAgain)
	case was.Bounded != (c.stop != nil):
		return nil, fatalf("jetstream.Until was added or removed since the snapshot; undo the change, or %s", startAgain)
	}
	if at, ok := connector.ChooseStart(ctx, e.start.String(), e.state.started()); ok {
		e.start = Timestamp(at)
	}
	return e, nil
}

func (e *enumerator) Start() error {
	if !e.state.started() {
		e.ctx.CallAsync(e.locate, e.located, 0, 0)
	}
	return nil
}

// locate returns the cursor at which all splits begin.
func (e *enumerator) locate(ctx context.Context) (any, error) {
	c := &connection{clientConfig: &e.config.clientConfig}
	defer c.close()
	var first cursor
	err := c.persist(ctx, "looking up the JetStream stream", func() (err error) {
		first, err = e.firstCursor(ctx, c)
		return err
	})
	return first, err
}

func (e *enumerator) firstCursor(ctx context.Context, c *connection) (first cursor, err error) {
	info, err := c.streamInfo(ctx)
	if err != nil {
		return first, err
	}
	if err := e.checkFilters(&info.Config); err != nil {
		return first, err
	}
	first = cursor{Stream: c.stream, Created: info.Created.UnixNano()}
	if first.Next, err = e.start.resolve(ctx, c, info); err != nil {
		return first, err
	}
	if first.Next > endOf(info) {
		return first, fatalf("the source cannot start at %v, because the stream %s ends at sequence %d; correct jetstream.StartAt", e.start, c.stream, info.State.LastSeq)
	}
	if first.Next < firstOf(info) && !e.config.skipMissing {
		return first, fatalf("the source cannot start at %v, because the stream %s has deleted its messages before sequence %d; correct jetstream.StartAt, or add jetstream.SkipMissing", e.start, c.stream, firstOf(info))
	}
	if first.Next == endOf(info) {
		first.Time = lastTimeOf(info)
	}
	if stop := e.config.stop; stop != nil {
		if first.Stop, err = stop.resolve(ctx, c, info); err != nil {
			return first, err
		}
	}
	if e.start.kind == atTime && firstOf(info) > 1 && first.Next == firstOf(info) && (info.State.Msgs == 0 || e.start.time.Before(info.State.FirstTime)) {
		e.ctx.Logger().Warn("the JetStream source begins at the oldest message, and the stream has deleted earlier ones, so messages since the start position may be missing",
			"stream", c.stream, "position", e.start.String())
	}
	limited := info.Config.MaxMsgs > 0 || info.Config.MaxBytes > 0 || info.Config.MaxAge > 0
	first.AtEdge = limited && e.start.kind != atSequence && info.State.Msgs > 0 && first.Next == firstOf(info)
	return first, countHoles(ctx, c, info, &first)
}

// checkFilters refuses a filter that can match nothing, which would look like a quiet stream.
func (e *enumerator) checkFilters(stream *natsjs.StreamConfig) error {
	if len(stream.Subjects) == 0 || len(stream.Sources) > 0 || stream.SubjectTransform != nil {
		return nil // Messages can have other subjects than the stream.
	}
	for _, f := range e.config.filters {
		if !overlapsAny(f, stream.Subjects) {
			return fatalf("the filter %s matches none of the subjects %v of the stream %s; correct jetstream.Subjects", f, stream.Subjects, stream.Name)
		}
	}
	return nil
}

func (e *enumerator) located(result any, err error) error {
	if err != nil {
		return err
	}
	first := result.(cursor)
	e.state = enumeration{Stream: e.config.stream, Filters: e.config.filters, Bounded: e.config.stop != nil}
	for _, first.Filter = range e.config.filters {
		e.state.Unassigned = append(e.state.Unassigned, first)
	}
	for _, subtask := range e.ctx.Readers() {
		if err := e.AddReader(subtask); err != nil {
			return err
		}
	}
	return nil
}

// AddReader gives a reader all its splits in one assignment, which may be empty.
func (e *enumerator) AddReader(subtask int) error {
	if !e.state.started() {
		return nil
	}
	var splits []Split
	e.state.Unassigned = slices.DeleteFunc(e.state.Unassigned, func(c cursor) bool {
		owned := max(0, slices.Index(e.state.Filters, c.Filter))%e.ctx.Parallelism() == subtask
		if owned {
			splits = append(splits, Split{c})
		}
		return owned
	})
	if err := e.ctx.Assign(subtask, splits...); err != nil || !e.state.Bounded {
		return err
	}
	return e.ctx.NoMoreSplits(subtask)
}

func (e *enumerator) AddSplitsBack(splits []Split, _ int) error {
	for _, s := range splits {
		e.state.Unassigned = append(e.state.Unassigned, s.stored)
	}
	return nil
}

func (e *enumerator) Snapshot(int64) (Enumeration, error) {
	state := e.state
	state.Unassigned = slices.Clone(state.Unassigned)
	return Enumeration{state}, nil
}

func (*enumerator) HandleSplitRequest(int, string) error { return nil }
func (*enumerator) HandleSourceEvent(int, any) error     { return nil }
func (*enumerator) CheckpointComplete(int64) error       { return nil }
func (*enumerator) Close() error                         { return nil }
