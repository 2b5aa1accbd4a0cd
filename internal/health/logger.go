package health

import (
	"context"
	"log/slog"
)

// Logger returns the logger of the job of ctx, with the operator if ctx names one.
// Outside a job it returns the default logger.
func Logger(ctx context.Context) *slog.Logger {
	s := scopeOf(ctx)
	switch {
	case s.monitor == nil:
		return slog.Default()
	case s.operator == "":
		return s.monitor.log
	}
	return s.monitor.log.With("operator", s.operator)
}
