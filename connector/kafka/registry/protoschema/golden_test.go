package protoschema

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/codec/protobuf"
	"github.com/weirstream/weir/connector/kafka/registry"
	"github.com/weirstream/weir/internal/testutil/golden"
)

// storedValue is a value with its format, and the content of the registry that it refers to.
type storedValue struct {
	Format  codec.Format
	Data    []byte
	Schemas []sr.SubjectSchema
}

// The release 62153cb wrote the values.
func TestGoldenCodecs(t *testing.T) {
	type order struct {
		ID    string
		Cents int64
	}
	plain, message := order{"ä", -5}, sample(t, "shop.Order")
	for name, newCodec := range map[string]func(*registry.Registry, ...registry.Option) (codec.Codec[order], error){
		"registry-avro": registry.Avro[order], "registry-json": registry.JSON[order],
	} {
		if got := readGolden(t, name, plain, newCodec); got != plain {
			t.Errorf("%s: got %v, want %v", name, got, plain)
		}
	}
	type messages = codec.Codec[*dynamicpb.Message]
	for name, newCodec := range map[string]func(*registry.Registry, ...registry.Option) (messages, error){
		"protobuf":          func(*registry.Registry, ...registry.Option) (messages, error) { return protobuf.For(message), nil },
		"registry-protobuf": func(r *registry.Registry, opts ...registry.Option) (messages, error) { return New(r, message, opts...) },
	} {
		if got := readGolden(t, name, message, newCodec); !proto.Equal(got, message) {
			t.Errorf("%s: got %v, want %v", name, got, message)
		}
	}
}

func readGolden[T any](t *testing.T, name string, v T, newCodec func(*registry.Registry, ...registry.Option) (codec.Codec[T], error)) T {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
	}
	open := func(url string) codec.Codec[T] {
		r, err := registry.New(sr.URLs(url))
		must(err)
		c, err := newCodec(r, registry.Subject("orders-value"))
		must(err)
		return c
	}
	dir := golden.Copy(t, filepath.Join("testdata", "v1", name), func() string {
		url, dir := newFake(t).URL(), t.TempDir()
		c := open(url)
		data, err := c.Append(nil, v)
		must(err)
		client, err := sr.NewClient(sr.URLs(url))
		must(err)
		subjects, err := client.Subjects(t.Context())
		must(err)
		stored := storedValue{Format: c.Format(), Data: data}
		for _, subject := range subjects {
			s, err := client.SchemaByVersion(t.Context(), subject, 1)
			must(err)
			stored.Schemas = append(stored.Schemas, s)
		}
		text, err := json.MarshalIndent(stored, "", "  ")
		must(err)
		must(os.WriteFile(filepath.Join(dir, "value.json"), text, 0o600))
		return dir
	})
	text, err := os.ReadFile(filepath.Join(dir, "value.json"))
	must(err)
	var stored storedValue
	must(json.Unmarshal(text, &stored))
	fake := newFake(t)
	for _, s := range stored.Schemas {
		fake.SeedSchema(s.Subject, s.Version, s.ID, s.Schema)
	}
	c, err := codec.Resolve(open(fake.URL()), stored.Format)
	must(err)
	got, err := c.Decode(stored.Data)
	must(err)
	return got
}
