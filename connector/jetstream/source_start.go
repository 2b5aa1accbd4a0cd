package jetstream

import (
	"context"
	"fmt"
	"slices"

	natsjs "github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/internal/jobcontext"
)

// moves reports whether resolving the position again could skip messages.
func (p Position) moves() bool { return p.kind == latest || p.kind == atTime }

// resolvedStart returns the engine's memory of the source's first cursor. The name separates the JetStream sources that
// a program has wrapped in one source.
func (e *enumerator) resolvedStart() jobcontext.ResolvedStarts {
	name := fmt.Sprint("jetstream ", e.config.stream, e.config.filters, e.start)
	return jobcontext.From(e.ctx.Context()).Resolved.Within(name)
}

// keepStart protects the cursor of the job's first start against a restart and a crash.
func (e *enumerator) keepStart(first cursor) {
	if e.earlier == nil {
		e.resolvedStart().Keep(&first)
	} else {
		e.warnOfRepeating()
	}
	if e.start.moves() {
		e.unstored = true
		jobcontext.From(e.ctx.Context()).CheckpointStart()
	}
}

// warnOfRepeating is called when the source returns to its first position.
func (e *enumerator) warnOfRepeating() {
	if e.start.kind == latest && jobcontext.From(e.ctx.Context()).RestartRule() == jobcontext.KeepStartOrCommitted {
		e.ctx.Logger().Warn(jobcontext.RepeatedInputWarning)
	}
}

// startsOver reports whether the source discards its stored positions and applies its start position, and logs that.
// Otherwise, another stream would be refused, and other filters would be read from the oldest message.
func (e *enumerator) startsOver(was *enumeration) bool {
	c, job := e.config, jobcontext.From(e.ctx.Context())
	if !job.NoProgress || !was.started() {
		return false
	}
	// The checkpoint may have published output for a filter that overlaps a new one. Only Latest does not repeat that.
	mayOverlap := c.start.kind == latest && job.StartTime == nil
	selectsStored := slices.ContainsFunc(c.filters, func(f string) bool {
		return slices.Contains(was.Filters, f) || !mayOverlap && overlapsAny(f, was.Filters)
	})
	if was.Stream == c.stream && selectsStored {
		return false
	}
	e.ctx.Logger().Info("the job has only its early checkpoint, and the JetStream source reads none of the filters "+
		"in it, so it applies its start position", "stream", c.stream)
	return true
}

// resolveStart returns the sequence of the start position, which is that of an earlier attempt if there was one. If
// that message has been deleted, it returns the oldest message: a job without checkpoints may restart after 30 days, and
// must not fail because its stream retains only 7.
func (e *enumerator) resolveStart(ctx context.Context, c *connection, info *natsjs.StreamInfo) (int64, error) {
	switch {
	case e.earlier == nil || !e.start.moves():
		return e.start.resolve(ctx, c, info)
	case e.earlier.Created == info.Created.UnixNano() && e.earlier.Next >= firstOf(info):
		return e.earlier.Next, nil
	}
	e.ctx.Logger().Warn("the stream has deleted the messages at which the job started, so the restart begins at "+
		"the oldest message; enable checkpoints with --checkpoint-dir to resume where the job was",
		"stream", c.stream)
	return firstOf(info), nil
}
