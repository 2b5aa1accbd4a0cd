package connector

import (
	"context"
	"log/slog"
	"time"

	"github.com/weirstream/weir/internal/jobcontext"
)

// ChooseStart lets a source that can begin at a timestamp support the job's option --start-at. Call it in
// Source.NewEnumerator. If ok is true, the source must use at instead of its own start position, and begin with its
// first record at or after that time. Splits that it discovers later begin as they always do. at is the option's
// time less the out-of-orderness of the source's watermark strategy. ok is false without the option, with
// watermark.NoEventTime, and within a hybrid source. The job warns if the option applies to a source
// that does not call ChooseStart.
//
// resumes is true if the source continues from stored positions; ok is then false. position describes the start
// position that the job's code has given the source, and is empty if the source offers no choice. Snapshots store
// the text, so it must stay the same in later versions of the source. A job that resumes warns if the text has
// changed, because that change has no effect.
func ChooseStart[S Split](ctx EnumeratorContext[S], position string, resumes bool) (at time.Time, ok bool) {
	return chooseStart(ctx.Context(), ctx.Logger(), position, resumes)
}

func chooseStart(ctx context.Context, log *slog.Logger, position string, resumes bool) (at time.Time, ok bool) {
	const ignored = "the source resumes from its snapshot and ignores its start position; to read from that position, " +
		"start with --fresh, or give the source another id and start with --allow-non-restored-state; " +
		"if its records belong to closed windows, also set execution.state-recovery.discard-event-time to a new label"
	job := jobcontext.From(ctx)
	switch first := job.StartPosition.Get(); {
	case !resumes, position == "":
		job.StartPosition.Set(position)
	case first == "": // The snapshots of earlier releases lack the position.
		job.StartPosition.Set(position)
		log.Info(ignored, "position", position)
	case first != position:
		log.Warn("the start position has changed, but "+ignored, "position", position, "first_position", first)
	}
	if at, ok = job.StartTime.Use(); !ok || resumes {
		return time.Time{}, false
	}
	log.Info("the source begins at --start-at, less the out-of-orderness of its watermark strategy", "time", at.UTC().Format(time.RFC3339Nano))
	return at, true
}
