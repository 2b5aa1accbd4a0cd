package jetstream

import (
	"context"
	"slices"
	"time"

	natsjs "github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/connector"
)

// startAgain is the remedy for a stored position that cannot be used.
const startAgain = "give the source another id and start with --allow-non-restored-state, which keeps the job's other state, or start with --fresh"

// enumerator makes one split for each filter when the source first has that filter. The split of a removed filter
// stays unassigned, so that it resumes if the filter returns. A filter's reader follows from its index.
type enumerator struct {
	ctx    connector.EnumeratorContext[Split]
	config *sourceConfig
	start  Position
	state  enumeration
	// added holds the filters that have no split yet. No reader gets splits until it is empty.
	added []string
	// earlier is nil unless the source has no stored position, and an earlier attempt of this process has resolved one.
	earlier *cursor
	// startedOver is true if the restored positions do not apply; see startsOver.
	startedOver bool
	// unstored is true while the splits of a failed reader return with their first positions.
	unstored bool
}

func newEnumerator(ctx connector.EnumeratorContext[Split], c *sourceConfig, restored *Enumeration) (connector.Enumerator[Split, Enumeration], error) {
	if c.err != nil {
		return nil, c.err
	}
	e := &enumerator{ctx: ctx, config: c, start: c.start}
	e.startedOver = restored != nil && e.startsOver(&restored.stored)
	if restored != nil && !e.startedOver {
		e.state = restored.stored
		e.state.Unassigned = slices.Clone(e.state.Unassigned)
	}
	e.added = without(c.filters, e.state.Filters)
	if at, ok := connector.ChooseStart(ctx, e.start.String(), e.state.started()); ok {
		e.start = Timestamp(at)
	}
	if e.state.started() {
		if err := e.checkChange(); err != nil {
			return nil, err
		}
		e.start = Earliest() // The start position applies only to the job's first start.
		e.reportChange()
	} else {
		e.earlier, _ = e.resolvedStart().Kept().(*cursor)
	}
	return e, nil
}

func without(filters, others []string) []string {
	others = slices.Sorted(slices.Values(others))
	return slices.DeleteFunc(slices.Clone(filters), func(f string) bool { return hasFilter(others, f) })
}

func hasFilter(sorted []string, filter string) bool {
	_, found := slices.BinarySearch(sorted, filter)
	return found
}

// checkChange refuses the settings that the restored positions cannot serve.
func (e *enumerator) checkChange() error {
	was, c := &e.state, e.config
	var problem string
	switch {
	case was.Bounded != (c.stop != nil):
		return fatalf("jetstream.Until was added or removed since the snapshot; undo the change, or %s", startAgain)
	case was.Stream != c.stream:
		problem = "positions do not apply to another stream"
	case was.Bounded && !slices.Equal(was.Filters, c.filters):
		problem = "a source with jetstream.Until cannot change its filters"
	case slices.ContainsFunc(e.added, func(f string) bool { return overlapsAny(f, was.Filters) }):
		problem = "a new filter that overlaps an earlier filter would read messages twice"
	default:
		return nil
	}
	return fatalf("the snapshot holds positions for the subjects %v of stream %s, but the source now reads %v of %s, and %s; undo the change, or %s",
		was.Filters, was.Stream, c.filters, c.stream, problem, startAgain)
}

func (e *enumerator) reportChange() {
	log := e.ctx.Logger().With("stream", e.config.stream)
	if len(e.added) > 0 {
		log.Warn("the JetStream source reads its new filters from the oldest message; records that are older than the job's event time are late", "filters", e.added)
	}
	if removed := without(e.state.Filters, e.config.filters); len(removed) > 0 {
		log.Info("the JetStream source no longer reads some filters, and keeps their positions", "filters", removed)
	}
}

func (e *enumerator) Start() error {
	if len(e.added) > 0 {
		e.ctx.CallAsync(e.locate, e.located, 0, 0)
	}
	return nil
}

// locate returns the cursor at which the splits of the added filters begin.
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
	first = cursor{Stream: c.stream, Created: info.Created.UnixNano(), Time: lastTimeOf(info)}
	if first.Next, err = e.resolveStart(ctx, c, info); err != nil {
		return first, err
	}
	if first.Next > endOf(info) {
		return first, fatalf("the source cannot start at %v, because the stream %s ends at sequence %d; correct jetstream.StartAt", e.start, c.stream, info.State.LastSeq)
	}
	if first.Next < firstOf(info) && !e.config.skipMissing {
		return first, fatalf("the source cannot start at %v, because the stream %s has deleted its messages before sequence %d; correct jetstream.StartAt, or add jetstream.SkipMissing", e.start, c.stream, firstOf(info))
	}
	if e.earlier != nil && e.earlier.Created == first.Created {
		first.Stop = e.earlier.Stop
	} else if stop := e.config.stop; stop != nil {
		if first.Stop, err = stop.resolve(ctx, c, info); err != nil {
			return first, err
		}
	}
	if err := e.checkGap(info); err != nil {
		return first, err
	}
	first.AtEdge = isLimited(&info.Config) && e.start.kind != atSequence && info.State.Msgs > 0 && first.Next == firstOf(info)
	return first, countHoles(ctx, c, info, &first)
}

// isLimited reports whether a stream deletes its oldest messages, whatever their subjects.
func isLimited(stream *natsjs.StreamConfig) bool {
	return stream.MaxMsgs > 0 || stream.MaxBytes > 0 || stream.MaxAge > 0
}

// checkGap refuses a start time after which the stream may have deleted messages, unless the source has SkipMissing.
func (e *enumerator) checkGap(info *natsjs.StreamInfo) error {
	hasDeleted := firstOf(info) > max(1, int64(info.Config.FirstSeq))
	// Like compaction, such a limit deletes only messages that later messages have replaced.
	onlyReplaces := info.Config.MaxMsgsPerSubject > 0 && !isLimited(&info.Config)
	if e.start.kind != atTime || !hasDeleted || onlyReplaces || startsAfterDeletions(e.start.time, &info.State) {
		return nil
	}
	if e.config.skipMissing {
		e.ctx.Logger().Warn("the stream may have deleted messages after the start time; the source begins at the oldest message, as jetstream.SkipMissing allows",
			"stream", e.config.stream, "position", e.start.String())
		return nil
	}
	return fatalf("the source cannot start at %v, because the stream %s has deleted all earlier messages, and perhaps later ones, which would leave a gap; "+
		"start with --fresh at a time after the oldest message, or accept the gap with jetstream.SkipMissing", e.start, e.config.stream)
}

// startsAfterDeletions reports whether the messages before a stream's oldest message are known to precede start.
func startsAfterDeletions(start time.Time, s *natsjs.StreamState) bool {
	switch {
	case s.Msgs > 0:
		return !start.Before(s.FirstTime)
	case s.LastTime.Unix() > 0: // An empty stream may remember the time of its last message.
		return start.After(s.LastTime)
	}
	return start.After(time.Now())
}

// checkFilters refuses a filter that can match nothing, which would look like a quiet stream.
func (e *enumerator) checkFilters(stream *natsjs.StreamConfig) error {
	if len(stream.Subjects) == 0 || len(stream.Sources) > 0 || stream.SubjectTransform != nil {
		return nil // Messages can have other subjects than the stream.
	}
	for _, f := range e.added {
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
	if !e.state.started() {
		e.keepStart(first)
	}
	e.state.Stream, e.state.Bounded = e.config.stream, e.config.stop != nil
	e.state.Filters = slices.Sorted(slices.Values(slices.Concat(e.state.Filters, e.added)))
	for _, first.Filter = range e.added {
		e.state.Unassigned = append(e.state.Unassigned, first)
	}
	e.added = nil
	for _, subtask := range e.ctx.Readers() {
		if err := e.AddReader(subtask); err != nil {
			return err
		}
	}
	return nil
}

// AddReader gives a reader all its splits in one assignment, which may be empty.
func (e *enumerator) AddReader(subtask int) error {
	if len(e.added) > 0 {
		return nil
	}
	var splits []Split
	e.state.Unassigned = slices.DeleteFunc(e.state.Unassigned, func(c cursor) bool {
		index, selected := slices.BinarySearch(e.config.filters, c.Filter)
		owned := selected && index%e.ctx.Parallelism() == subtask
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
		selected := s.stored.Stream == e.config.stream && hasFilter(e.config.filters, s.stored.Filter)
		if selected || !e.startedOver {
			e.state.Unassigned = append(e.state.Unassigned, s.stored)
		}
	}
	if e.unstored {
		e.warnOfRepeating()
	}
	return nil
}

func (e *enumerator) Snapshot(int64) (Enumeration, error) {
	state := e.state
	state.Unassigned = slices.Clone(state.Unassigned)
	return Enumeration{state}, nil
}

// CheckpointComplete notes that a failed reader now returns to stored positions.
func (e *enumerator) CheckpointComplete(int64) error {
	e.unstored = false
	return nil
}

func (*enumerator) HandleSplitRequest(int, string) error { return nil }
func (*enumerator) HandleSourceEvent(int, any) error     { return nil }
func (*enumerator) Close() error                         { return nil }
