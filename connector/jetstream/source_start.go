package jetstream

import (
	"context"
	"fmt"

	natsjs "github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/internal/base/health"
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
	}
	if e.start.moves() {
		jobcontext.From(e.ctx.Context()).CheckpointStart()
	}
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
		"the oldest message; set --checkpoint-dir and --checkpoint-interval to resume where the job was",
		"stream", c.stream)
	return firstOf(info), nil
}

// warnOfRereading warns of a source without stored positions that will repeat its work at the next start.
func (e *enumerator) warnOfRereading() {
	job := jobcontext.From(e.ctx.Context())
	if job.Forgetful && !job.DryRun && e.start.kind == earliest && e.config.stop == nil {
		health.WarnOnce(e.ctx.Context(), "the job has no checkpoints, so this JetStream source reads all messages "+
			"again at each start; set --checkpoint-dir and --checkpoint-interval to resume, "+
			"or pass jetstream.StartAt(jetstream.Latest()) to read only new messages")
	}
}
