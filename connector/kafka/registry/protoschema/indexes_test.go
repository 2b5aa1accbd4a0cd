package protoschema

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/kafka/registry/internal/payload"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/testutil/prototest"
)

func TestAmbiguousIndexes(t *testing.T) {
	const text = `syntax = "proto3"; message Outer { map<string, string> m = 1;
		message A { int32 n = 1; string s = 2; repeated int32 list = 3; }
		message B { int32 n = 1; double d = 2; Outer more = 4; } }`
	const second = "\x04\x00\x02" // A if map entries are counted, else B
	s, files := newFake(t), prototest.Files{"m.proto": text}
	serialized, err := schemaOf(files.Message(t, "m.proto", "Outer", "").Descriptor().ParentFile(), map[string]*payload.Schema{})
	if err != nil {
		t.Fatal(err)
	}
	s.SeedSchema("text", 1, 1, sr.Schema{Schema: text, Type: sr.TypeProtobuf})
	s.SeedSchema("descriptor", 1, 2, sr.Schema{Schema: serialized.Text, Type: sr.TypeProtobuf})
	for _, c := range []struct {
		indexes, written, content, read, wantError string
		warnings                                   int
	}{
		{second, "A", `s: "x" list: 1`, "A", "", 1},
		{second, "A", `n: 1`, "A", "", 1},
		{second, "A", ``, "A", "", 1},
		{second, "B", `d: 1`, "B", "", 1},
		{second, "B", `more {}`, "B", "", 1},
		{second, "A", `s: "x"`, "B", `written as "Outer.A"`, 0},
		{second, "B", `d: 1`, "A", `written as "Outer.B"`, 0},
		{second, "A", `n: 1`, "B", "ambiguous", 0},
		{"\x04\x00\x00", "A", `n: 1`, "A", "", 0},
		{"\x04\x00\x04", "B", `n: 1`, "B", "", 0},
	} {
		written, reader := files.Message(t, "m.proto", "Outer."+c.written, c.content), files.Message(t, "m.proto", "Outer."+c.read, "")
		for id := 1; id <= 2; id++ {
			var log bytes.Buffer
			ctx := health.NewContext(t.Context(), health.NewMonitor(slog.New(slog.NewTextHandler(&log, nil))))
			bound := newCodec(t, s.URL(), reader).(codec.ContextBinder[*dynamicpb.Message]).WithContext(ctx)
			src := record(t, id, c.indexes, written)
			for range 2 {
				got, err := bound.Decode(src)
				if c.wantError != "" {
					wantError(t, err, ofRecord, c.wantError)
				} else if err != nil || string(record(t, id, c.indexes, got)) != string(src) {
					t.Errorf("%+v: got %v, %v", c, got, err)
				}
			}
			if strings.Count(log.String(), "ambiguous") != c.warnings {
				t.Errorf("%+v: log: %s", c, &log)
			}
		}
	}
}
