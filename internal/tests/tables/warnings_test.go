//go:build long

package tables

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

// topic is the topic "rows" on a broker of its own.
type topic struct {
	*testing.T
	addr   string
	client *kgo.Client
	admin  *kadm.Client
}

func newTopic(t *testing.T, policy string) topic {
	fake, err := kfake.NewCluster(kfake.NumBrokers(1))
	expect.NoError(t, err)
	t.Cleanup(fake.Close)
	client, err := kgo.NewClient(kgo.SeedBrokers(fake.ListenAddrs()...), kgo.DefaultProduceTopic("rows"))
	expect.NoError(t, err)
	t.Cleanup(client.Close)
	admin := kadm.NewClient(client)
	_, err = admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"cleanup.policy": &policy, "delete.retention.ms": new("3600000")}, "rows")
	expect.NoError(t, err)
	return topic{t, fake.ListenAddrs()[0], client, admin}
}

func (t topic) put(r *kgo.Record) {
	expect.NoError(t.T, t.client.ProduceSync(t.Context(), r).FirstErr())
}

// read reads the topic to its end, and returns the job's log.
func (t topic) read(keys codec.Codec[primaryKey], start kafka.Position) (string, error) {
	var log bytes.Buffer
	source := kafka.TableSource("rows", keys, codec.JSON[item](), kafka.Brokers(t.addr), kafka.StartAt(start), kafka.Until(kafka.Latest()))
	err := runner.Run(t.Context(), "read", func(j *stream.Job) {
		stream.To(stream.From(j, "in", source), "out", connector.Discard[connector.Upsert[primaryKey, item]]())
	}, runner.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
	return log.String(), err
}

func (t topic) wantWarning(keys codec.Codec[primaryKey], start kafka.Position, text string, want bool) {
	t.Helper()
	log, err := t.read(keys, start)
	expect.NoError(t.T, err)
	if strings.Contains(log, text) != want {
		t.Errorf("the log should have %q: %t\n%s", text, want, log)
	}
}

func TestPlainRowsThatWouldBeMisreadAreRefused(t *testing.T) {
	t.Parallel()
	for _, c := range [][3]string{
		{`{"id":1,"tenant":2}`, "{}", `the column "tenant"`},
		{`{"schema":{},"payload":{"id":2}}`, "{}", "schemas.enable=false"},
		{`{"id":1}`, `{"text":"__debezium_unavailable_value"}`, "REPLICA IDENTITY FULL"},
	} {
		rows := newTopic(t, "compact")
		rows.put(kgo.KeyStringRecord(`{}`, "{}"))
		rows.put(kgo.KeyStringRecord(`{"id":1}`, "{}"))
		rows.put(kgo.KeyStringRecord(c[0], c[1]))
		_, err := rows.read(codec.JSON[primaryKey](), kafka.Earliest())
		expect.Error(t, err, "at offset 2", c[2])
	}
}

func TestWarningsAboutRemovedRecords(t *testing.T) {
	t.Parallel()
	keys, now := codec.JSON[primaryKey](), time.Now()
	for _, policy := range []string{"compact", "delete"} {
		rows := newTopic(t, policy)
		times := []time.Time{now.Add(-3 * time.Hour), now.Add(-2 * time.Hour), now}
		for _, at := range times {
			rows.put(&kgo.Record{Key: []byte(`{"id":1}`), Timestamp: at})
		}
		rows.wantWarning(keys, kafka.Earliest(), "may lack rows", false)
		_, err := rows.admin.DeleteRecords(t.Context(), kadm.OffsetsList{{Topic: "rows", At: 1}}.Offsets())
		expect.NoError(t, err)
		rows.wantWarning(keys, kafka.Earliest(), "may lack rows", policy == "delete")
	}
}

type lineWriter func(line string)

func (w lineWriter) Write(line []byte) (int, error) {
	w(string(line))
	return len(line), nil
}

// runUntil runs a table job until it logs the text.
func (t topic) runUntil(text string, opts ...runner.Option) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	log := slog.New(slog.NewTextHandler(lineWriter(func(line string) {
		if strings.Contains(line, text) {
			cancel()
		}
	}), nil))
	source := kafka.TableSource("rows", codec.JSON[int64](), codec.JSON[item](), kafka.Brokers(t.addr), kafka.DiscoverEvery(20*time.Millisecond))
	err := runner.Run(ctx, "warn", func(j *stream.Job) {
		table.To(table.From(j, "in", source), "out", connector.Discard[upsert]())
	}, append(opts, runner.WithLogger(log))...)
	if !errors.Is(ctx.Err(), context.Canceled) {
		t.Errorf("the job has not logged %q, and has ended with %v", text, err)
	}
}

func TestWarningsOfARunningTable(t *testing.T) {
	t.Parallel()
	rows := newTopic(t, "compact")
	rows.put(kgo.KeyStringRecord("1", "{}"))
	rows.runUntil("takes no periodic checkpoints")
	dir := runner.WithOption("execution.checkpointing.dir", t.TempDir())
	rows.runUntil("takes no periodic checkpoints", dir, runner.WithOption("execution.checkpointing.interval", "0"))
	rows.runUntil("obsolete rows may stay", dir, runner.WithFresh())
}
