//go:build long

package tables

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/kafka/kafkatest"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/storage/file"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

type payment struct{ Yen string }

// paymentsJob runs a job repeatedly on one topic.
type paymentsJob struct {
	t      *testing.T
	broker *kafkatest.Broker
	view   *table.View[primaryKey, payment]
	last   primaryKey
}

func newPaymentsJob(t *testing.T) *paymentsJob {
	p := &paymentsJob{t: t, broker: kafkatest.Start(t)}
	p.broker.CreateTopic("payments", 1)
	return p
}

func (p *paymentsJob) build(j *stream.Job) {
	p.view = table.NewView[primaryKey, payment]()
	source := kafka.DebeziumSource("payments", codec.JSON[primaryKey](), codec.JSON[kafka.Debezium[payment]](), kafka.Brokers(p.broker.Addr()))
	table.Serve(table.From(j, "payments", source), "view", p.view)
}

// produce adds a payment of 1500 yen with a new key.
func (p *paymentsJob) produce() {
	const event = `{"schema":{"type":"struct","fields":[{"field":"after","type":"struct","fields":[
		{"field":"yen","type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"0"}}]}]},
		"payload":{"op":"c","after":{"yen":"Bdw="}}}`
	client, err := kgo.NewClient(kgo.SeedBrokers(p.broker.Addr()))
	expect.NoError(p.t, err)
	defer client.Close()
	p.last.ID++
	key, err := codec.JSON[primaryKey]().Append(nil, p.last)
	expect.NoError(p.t, err)
	expect.NoError(p.t, client.ProduceSync(p.t.Context(), &kgo.Record{Topic: "payments", Key: key, Value: []byte(event)}).FirstErr())
}

// run checks the field of a new payment, and returns a savepoint. If logged is empty, the log must not name the key.
func (p *paymentsJob) run(want, logged string, opts ...runner.Option) string {
	t, ctx := p.t, p.t.Context()
	t.Helper()
	p.produce()
	var log strings.Builder
	opts = append(opts, runner.WithParallelism(1), runner.WithLogger(slog.New(slog.NewTextHandler(&log, nil))),
		runner.WithOption("execution.checkpointing.dir", t.TempDir()), runner.WithOption("execution.checkpointing.interval", "1h"))
	h, err := runner.Start(ctx, "payments", p.build, opts...)
	expect.NoError(t, err)
	defer h.Cancel()
	expect.NoError(t, h.WaitRunning(ctx))
	expect.NoError(t, p.view.Sync(ctx))
	got, _, err := p.view.Get(ctx, p.last)
	expect.NoError(t, err)
	path, err := h.StopWithSavepoint(ctx, t.TempDir())
	expect.NoError(t, err)
	if got.Yen != want || !strings.Contains(log.String(), logged) || logged == "" && strings.Contains(log.String(), "set kafka.debezium") {
		t.Errorf("got %q, want %q and a log with %q: %s", got.Yen, want, logged, &log)
	}
	return path
}

func inDecimalForm(form string) runner.Option {
	return runner.WithOption("kafka.debezium.decimal-form", form)
}

// downgrade removes decimal_form and the lists with these names from a savepoint.
func downgrade(t *testing.T, path string, lists ...string) runner.Option {
	blobs, dir := file.New(filepath.Dir(path)), filepath.Base(path)
	m, err := snapshot.Load(t.Context(), blobs, dir)
	expect.NoError(t, err)
	for i := range m.Operators {
		op := &m.Operators[i]
		op.DecimalForm = ""
		op.Subtasks[0].Lists = slices.DeleteFunc(op.Subtasks[0].Lists, func(l snapshot.ListState) bool { return slices.Contains(lists, l.Name) })
	}
	expect.NoError(t, os.Remove(filepath.Join(path, "_metadata")))
	expect.NoError(t, snapshot.Store(t.Context(), blobs, dir, m))
	return runner.WithRestore(path)
}

func TestDebeziumDecimalThatTheJobDecodes(t *testing.T) {
	t.Parallel()
	p := newPaymentsJob(t)
	of95935b5f := downgrade(t, p.run("Bdw=", "", inDecimalForm("base64")), "count")
	upgraded := runner.WithRestore(p.run("Bdw=", "", of95935b5f))
	p.run("Bdw=", "", upgraded)
	switched := runner.WithRestore(p.run("1500", "the stored rows keep base64", upgraded, inDecimalForm("digits")))
	p.run("1500", "", switched, inDecimalForm("digits"))
}

func TestDecimalsOfOtherJobsAreDigits(t *testing.T) {
	t.Parallel()
	p := newPaymentsJob(t)
	ofD5441e0d := downgrade(t, p.run("1500", ""))
	p.run("1500", "", ofD5441e0d)
}

func TestCheckWarnsOfAnotherDecimalFormThanTheGoldenSavepointsHave(t *testing.T) {
	p, j := newPaymentsJob(t), stream.NewJob("payments")
	stored := golden.Copy(t, "testdata/debezium/decimal-form", func() string { return p.run("Bdw=", "", inDecimalForm("base64")) })
	p.build(j)
	g, err := j.Build()
	expect.NoError(t, err)
	for _, path := range []string{stored, "testdata/debezium/95935b5f"} {
		for form, warns := range map[string]bool{"": false, "base64": false, "digits": true} {
			g.SetDecimalForm(form)
			found, err := local.CheckRestore(t.Context(), g, local.Options{RestorePath: path})
			expect.NoError(t, err)
			notes := strings.Join(found.Notes, "\n")
			if len(found.Refusals) > 0 || strings.Contains(notes, "decimal") != warns || strings.Contains(notes, "the stored rows keep base64") != warns {
				t.Errorf("with the form %q, the check has found %+v", form, found)
			}
		}
	}
}
