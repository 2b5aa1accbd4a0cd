package registry

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestAvroWarnsOnceForEachColumnThatRounds(t *testing.T) {
	type reading struct {
		Value float64
		At    time.Time
	}
	const schema = `{"type":"record","name":"R","fields":[{"name":"Value","type":"float"},{"name":"At","type":{"type":"long","logicalType":"timestamp-millis"}}]}`
	s := newServer(t)
	s.SeedSchema("r", 1, 1, sr.Schema{Schema: schema})
	for _, option := range []Option{UseLatest(), UseID(1), Schema(schema)} {
		var log bytes.Buffer
		ctx := health.NewContext(t.Context(), health.NewMonitor(slog.New(slog.NewTextHandler(&log, nil))))
		c := newAvro[reading](t, s.client(), Subject("r"), option).(codec.ContextBinder[reading]).WithContext(ctx)
		for range 2 {
			_, err := c.Append(nil, reading{0.1, time.Unix(1, 1)})
			expect.ErrorIs(t, err, nil)
		}
		if text := log.String(); strings.Count(text, "\n") != 2 || !strings.Contains(text, "column=R.Value") || !strings.Contains(text, "column=R.At") {
			t.Errorf("log: %s", text)
		}
		_, err := c.Append(nil, reading{Value: 1e60})
		expect.Error(t, err, "would become infinite")
	}
}
