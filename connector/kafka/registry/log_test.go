package registry

import (
	"bytes"
	"log/slog"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/health"
)

// withLog binds a codec to a job, and returns the log of that job.
func withLog[T any](t *testing.T, c codec.Codec[T]) (codec.Codec[T], *bytes.Buffer) {
	log := new(bytes.Buffer)
	ctx := health.NewContext(t.Context(), health.NewMonitor(slog.New(slog.NewTextHandler(log, nil))))
	return c.(codec.ContextBinder[T]).WithContext(ctx), log
}
