package health

import (
	"context"
	"log/slog"

	"github.com/weirstream/weir/internal/base/redact"
)

// NewJobMonitor is NewMonitor for a host. Unless logContent is true, the functions of this file hide the content of
// records in the contexts of the monitor. They hide nothing in other contexts, such as that of a test harness.
func NewJobMonitor(log *slog.Logger, logContent bool) *Monitor {
	m := NewMonitor(log)
	m.hidesContent = !logContent
	return m
}

func hidesContent(ctx context.Context) bool {
	m := scopeOf(ctx).monitor
	return m != nil && m.hidesContent
}

// Value returns the text of a key or another value from a record, as a message of the job may show it.
func Value(ctx context.Context, text string) string {
	if hidesContent(ctx) {
		return redact.Hidden
	}
	return text
}

// Message returns a message about a record as the job may show it; see redact.Values.
func Message(ctx context.Context, message string) string {
	if hidesContent(ctx) {
		return redact.Values(message)
	}
	return message
}

// Error returns an error as the job may show it; see redact.Content.
func Error(ctx context.Context, err error) error {
	if hidesContent(ctx) {
		return redact.Content(err)
	}
	return err
}
