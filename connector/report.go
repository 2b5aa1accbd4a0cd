package connector

import (
	"context"
	"fmt"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/health"
)

// SkippedCounter is the name of the counter of the records that a connector skips. The job logs a
// warning when the counter grows, and includes the counter in its totals. Prefer [ReportSkipped],
// which adds the cause.
const SkippedCounter = "recordsSkipped"

// Counter is the part of a [ReaderContext], an [EnumeratorContext] or a
// [SinkContext] that [ReportSkipped] uses.
type Counter interface {
	Context() context.Context
	Count(name string, n int64)
}

// ReportSkipped counts n records that the connector skips. The job logs a rate-limited warning with
// the identity of the first record and the cause. A source identifies a record by its position, a
// sink by its key and event time. Put each value from the record in quotes, as %q does: the job hides
// such values unless bad-records.log-content is set. ReportSkipped may be called from any goroutine.
//
// If the key bad-records.ID.max-per-hour or stream.MaxBadRecordsPerHour sets a limit, the records count
// toward it. Above the limit, a reader or a writer fails before its next snapshot, and a committer when
// Commit returns.
func ReportSkipped(c Counter, n int64, record string, cause error) {
	ctx := c.Context()
	if drops := health.DropsOf(ctx, health.Skipped); drops.NeedsExample() {
		drops.SetExample(health.Message(ctx, record), health.Message(ctx, fmt.Sprint(printable.Cause(cause))))
	}
	c.Count(SkippedCounter, n)
}

// ReportProgress reports that a call of Committer.Commit has finished a part of its work, such as one
// of several files. A stop fails if nothing makes progress for its timeout, so a commit that can take
// longer must call ReportProgress. Work that is repeated after a failure is not progress.
//
// ctx must derive from the context of Commit; otherwise the call does nothing. ReportProgress may be
// called from any goroutine.
func ReportProgress(ctx context.Context) { health.Progress(ctx) }

// Retry makes a retry loop visible. When the operation has been failing for two
// seconds, the job logs a warning with the address and the cause, repeats the
// warning every 30 seconds, and lists the operation in its status and metrics.
// The condition ends with Succeeded or with the context.
//
// The methods may be called from any goroutine.
type Retry struct{ inner *health.Retry }

// NewRetry returns the Retry of one operation, whose name is a phrase such as
// "fetching from Kafka". The context must derive from one that the engine has
// passed to the connector. With any other context, the Retry does nothing.
func NewRetry(ctx context.Context, operation string) *Retry {
	return &Retry{health.NewRetry(ctx, operation)}
}

// Failed records a try that failed and will be repeated. The address names the
// server and may be empty.
func (r *Retry) Failed(address string, cause error) { r.inner.Failed(address, cause) }

// Succeeded records that the operation works. It is cheap enough to be called
// after every request.
func (r *Retry) Succeeded() { r.inner.Succeeded() }
