//go:build long

package tables

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"
	"github.com/twmb/franz-go/pkg/sr/srfake"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/kafka/kafkatest"
	"github.com/weirstream/weir/connector/kafka/registry"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/savepoint"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

type note struct{ Text string }

// keyedTopic is a topic of notes, which jobs read with different key types.
type keyedTopic struct {
	t      *testing.T
	broker *kafkatest.Broker
}

func (k keyedTopic) produce(key string) { k.send(key, []byte(`{"op":"c","after":{"text":"a"}}`)) }

func (k keyedTopic) send(key string, value []byte) {
	client, err := kgo.NewClient(kgo.SeedBrokers(k.broker.Addr()))
	expect.NoError(k.t, err)
	defer client.Close()
	record := &kgo.Record{Topic: "notes", Key: []byte(key), Value: value}
	expect.NoError(k.t, client.ProduceSync(k.t.Context(), record).FirstErr())
}

// keyedRun is the outcome of a job that has read the whole topic, or has failed with err.
type keyedRun[K comparable] struct {
	rows                []table.Row[K, note]
	savepoint, warnings string
	err                 error
}

func readNotesWith[K comparable](k keyedTopic, keys codec.Codec[K], opts ...runner.Option) (r keyedRun[K]) {
	t, ctx, view := k.t, k.t.Context(), table.NewView[K, note]()
	var log strings.Builder
	opts = append(opts, runner.WithParallelism(1), runner.WithLogger(slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))),
		runner.WithOption("execution.checkpointing.dir", t.TempDir()), runner.WithOption("restart-strategy.type", "exponential-delay"),
		runner.WithOption("pipeline.max-parallelism", "2"))
	h, err := runner.Start(ctx, "notes", func(j *stream.Job) {
		source := kafka.DebeziumSource("notes", keys, codec.JSON[kafka.Debezium[note]](), kafka.Brokers(k.broker.Addr()))
		table.Serve(table.From(j, "notes", source), "view", view)
	}, opts...)
	expect.NoError(t, err)
	if h.WaitRunning(ctx) != nil || view.Sync(ctx) != nil {
		r.err = h.Wait()
		return r
	}
	r.rows, r.err = view.Scan(ctx, table.Range[K]{})
	r.savepoint, err = h.StopWithSavepoint(ctx, t.TempDir())
	expect.NoError(t, errors.Join(r.err, err, h.Wait()))
	r.warnings = log.String()
	return r
}

// withoutKeysChecked turns a savepoint into one of 0e1bc81a.
func withoutKeysChecked(t *testing.T, path string) runner.Option {
	blobs, dir := file.New(filepath.Dir(path)), filepath.Base(path)
	m, err := snapshot.Load(t.Context(), blobs, dir)
	expect.NoError(t, err)
	for i := range m.Operators {
		m.Operators[i].KeysChecked = false
	}
	expect.NoError(t, os.Remove(filepath.Join(path, "_metadata")))
	expect.NoError(t, snapshot.Store(t.Context(), blobs, dir, m))
	return runner.WithRestore(path)
}

// checkKeyTypes checks that only state of an earlier release can use the unfit key type, and that the remedy gives the key want.
func checkKeyTypes[Unfit, Fit comparable](t *testing.T, key, cause string, unfit codec.Codec[Unfit], fit codec.Codec[Fit], want Fit) {
	k := keyedTopic{t, kafkatest.Start(t)}
	k.broker.CreateTopic("notes", 1)
	empty := readNotesWith(k, unfit)
	expect.NoError(t, empty.err)
	k.produce(key)
	expect.Error(t, readNotesWith(k, unfit).err, cause)
	expect.Error(t, readNotesWith(k, unfit, runner.WithRestore(empty.savepoint)).err, cause)

	restore := withoutKeysChecked(t, empty.savepoint)
	for range 2 { // The second run restores a snapshot that this release has written.
		old := readNotesWith(k, unfit, restore)
		if old.err != nil || len(old.rows) != 1 || !strings.Contains(old.warnings, "--fresh") {
			t.Fatalf("with old state: got %+v, want one row and a warning", old)
		}
		restore = runner.WithRestore(old.savepoint)
		k.produce(key)
	}

	if r := readNotesWith(k, fit); r.err != nil || len(r.rows) != 1 || r.rows[0].Key != want || strings.Contains(r.warnings, "--fresh") {
		t.Errorf("after the remedy: got %+v, want the key %+v", r, want)
	}
}

func TestUnfitKeyTypesAreRefusedForNewState(t *testing.T) {
	t.Parallel()
	type (
		textKey   struct{ ID string }
		numberKey struct{ ID int64 }
		tenantKey struct{ Tenant, ID int64 }
	)
	server := srfake.New()
	t.Cleanup(server.Close)
	server.SeedSchema("avro", 1, 1, sr.Schema{Schema: `{"type":"record","name":"Key","fields":[{"name":"tenant","type":"long"},{"name":"id","type":"long"}]}`})
	server.SeedSchema("json", 1, 2, sr.Schema{Type: sr.TypeJSON, Schema: `{"type":"object","properties":{"tenant":{"type":"integer"},"id":{"type":"integer"}}}`})
	schemas, err := registry.New(sr.URLs(server.URL()))
	expect.NoError(t, err)

	t.Run("decimal", func(t *testing.T) {
		const key = `{"schema":{"type":"struct","fields":[{"field":"id","type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"0"}}]},
			"payload":{"id":"Bdw="}}`
		checkKeyTypes(t, key, "a string in the key gets a decimal", codec.JSON[textKey](), codec.JSON[numberKey](), numberKey{1500})
	})
	t.Run("Avro", func(t *testing.T) {
		unfit, err := registry.Avro[numberKey](schemas)
		expect.NoError(t, err)
		fit, err := registry.Avro[tenantKey](schemas)
		expect.NoError(t, err)
		checkKeyTypes(t, "\x00\x00\x00\x00\x01\x02\x0e", `the column "tenant"`, unfit, fit, tenantKey{1, 7})
	})
	t.Run("JSON Schema", func(t *testing.T) {
		unfit, err := registry.JSON[numberKey](schemas)
		expect.NoError(t, err)
		fit, err := registry.JSON[tenantKey](schemas)
		expect.NoError(t, err)
		checkKeyTypes(t, "\x00\x00\x00\x00\x02"+`{"tenant":1,"id":7}`, `the column "tenant"`, unfit, fit, tenantKey{1, 7})
	})
}

// The checked-in savepoint has the row 7, and has deleted the row 8. It names the key type with the package in which it
// was taken, debezium. A new savepoint would have tables.numberKey.
func TestGoldenKafkaTable(t *testing.T) {
	t.Parallel()
	type numberKey struct{ ID int64 }
	path := golden.Copy(t, "testdata/debezium/origins1", func() string {
		server := srfake.New()
		defer server.Close()
		server.SeedSchema("key", 1, 1, sr.Schema{Schema: `{"type":"record","name":"Key","fields":[{"name":"id","type":"long"}]}`})
		schemas, err := registry.New(sr.URLs(server.URL()))
		expect.NoError(t, err)
		keys, err := registry.Avro[numberKey](schemas)
		expect.NoError(t, err)
		k := keyedTopic{t, kafkatest.Start(t)}
		k.broker.CreateTopic("notes", 1)
		k.produce("\x00\x00\x00\x00\x01\x0e")
		k.send("\x00\x00\x00\x00\x01\x10", nil)
		r := readNotesWith(k, keys)
		expect.NoError(t, r.err)
		return r.savepoint
	})
	m, err := snapshot.Load(t.Context(), file.New(filepath.Dir(path)), filepath.Base(path))
	expect.NoError(t, err)
	source := m.Operators[slices.IndexFunc(m.Operators, func(op snapshot.Operator) bool { return op.ID == "notes" })]
	if names := fmt.Sprint(source.Subtasks[0].RecordNames); !source.KeysChecked || names != "map[debezium.numberKey:[Key]]" {
		t.Errorf("the source has checked keys: %v, and the record names %s", source.KeysChecked, names)
	}
	s, err := savepoint.Open(t.Context(), path)
	expect.NoError(t, err)
	for state, want := range map[string]string{
		"origin":   "[{ID 7}] [{Time 1799458069612} {Split 2166072972} {Generation 0}]",
		"deletion": "[{ID 8}] [{Time 1799458069699} {Split 2166072972} {Generation 0}]",
	} {
		var got []string
		for e, err := range s.Entries(t.Context(), "notes-rows", state) {
			expect.NoError(t, err)
			got = append(got, fmt.Sprint(e.Key, e.Value))
		}
		if len(got) != 1 || got[0] != want {
			t.Errorf("the state %s has %v, want %s", state, got, want)
		}
	}
}
