package streamtest

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
)

// logger returns a logger that writes to the test's log. It passes on everything that operators
// log, and the warnings and errors of the engine.
func logger(t testing.TB) *slog.Logger {
	text := slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelDebug, ReplaceAttr: withoutTime})
	return slog.New(quietHandler{Handler: text})
}

// withoutTime drops the time attribute, because the real time is unrelated to the test's virtual
// clocks.
func withoutTime(groups []string, a slog.Attr) slog.Attr {
	if a.Key == slog.TimeKey && len(groups) == 0 {
		return slog.Attr{}
	}
	return a
}

// quietHandler is a slog.Handler that drops the engine's records below the warning level.
type quietHandler struct {
	slog.Handler
	// operator is true for the logger of an operator, whose records are all kept.
	operator bool
}

func (r quietHandler) Enabled(_ context.Context, l slog.Level) bool {
	return r.operator || l >= slog.LevelWarn
}

// Handle drops the engine's records about errors that a cancellation or an injected crash caused.
func (r quietHandler) Handle(ctx context.Context, record slog.Record) error {
	cut := false
	record.Attrs(func(a slog.Attr) bool {
		err, ok := a.Value.Any().(error)
		cut = cut || ok && (errors.Is(err, context.Canceled) || errors.Is(err, errCrash))
		return !cut
	})
	if cut && !r.operator {
		return nil
	}
	return r.Handler.Handle(ctx, record)
}

func (r quietHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	operator := slices.ContainsFunc(attrs, func(a slog.Attr) bool { return a.Key == "operator" })
	return quietHandler{r.Handler.WithAttrs(attrs), r.operator || operator}
}

func (r quietHandler) WithGroup(name string) slog.Handler {
	return quietHandler{r.Handler.WithGroup(name), r.operator}
}
