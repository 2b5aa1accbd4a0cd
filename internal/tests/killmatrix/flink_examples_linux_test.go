//go:build long || killpoints

package killmatrix

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	natsjs "github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/testutil/natstest"
)

// exampleRun is one run of an example, in the embedded runner or on Flink.
type exampleRun struct {
	*testing.T
	program, dir string
	// cluster is nil for the embedded runner.
	cluster *flinkCluster
}

// examples has a function for each example. The function runs the example and returns its output as
// lines.
var examples = map[string]func(exampleRun) []string{
	"archive":          exampleRun.archive,
	"bootstrap":        exampleRun.bootstrap,
	"buffering":        printing(),
	"cardtesting":      printing("--input", "attempts.jsonl"),
	"enrich":           printing(),
	"jetstream":        exampleRun.jetStream,
	"kafkaexactlyonce": exampleRun.kafkaExactlyOnce,
	"keyedhistory":     printing(),
	"logfiles":         printing("--input", "logs"),
	"metering":         exampleRun.metering,
	"orderpayments":    printing("--orders", "orders.jsonl", "--payments", "payments.jsonl"),
	"orderprices":      printing(),
	"ownmeters":        printing(),
	"ownsink":          exampleRun.ownSink,
	"ownsource":        printing("--input", "."),
	"sessions":         printing("--input", "clicks.jsonl"),
	"webhooks":         exampleRun.webhooks,
}

// This test needs no cluster, so the default tier finds an example that TestFlinkExamples lacks.
func TestEveryExampleHasARun(t *testing.T) {
	// The quickstart checks itself, with --flink. The live reads of the other two need a job in one process.
	exempt := []string{"quickstart", "ingest", "revenue"}
	programs, err := filepath.Glob("../../../examples/*/main.go")
	if err != nil || len(programs) < len(examples) {
		t.Fatalf("found the programs %v: %v", programs, err)
	}
	for _, program := range programs {
		name := filepath.Base(filepath.Dir(program))
		if examples[name] == nil && !slices.Contains(exempt, name) {
			t.Errorf("add the example %s to the variable examples", name)
		}
	}
}

// Every example gives the same output on Flink as in the embedded runner.
func TestFlinkExamples(t *testing.T) {
	needFlink(t)
	bin := t.TempDir()
	if out, err := exec.Command("go", "build", "-ldflags=-w", "-o", bin+"/", "../../../examples/...").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	f := startFlink(t)
	for _, name := range slices.Sorted(maps.Keys(examples)) {
		t.Run(name, func(t *testing.T) {
			run := examples[name]
			program := filepath.Join(bin, name)
			want := slices.Sorted(slices.Values(run(exampleRun{t, program, t.TempDir(), nil})))
			got := slices.Sorted(slices.Values(run(exampleRun{t, program, t.TempDir(), f})))
			if len(want) == 0 || !slices.Equal(got, want) {
				t.Errorf("on Flink:\n%s\nembedded:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
			}
		})
	}
}

func (r exampleRun) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r exampleRun) testdata(name string) string {
	path, err := filepath.Abs(filepath.Join("../../../examples", filepath.Base(r.program), "testdata", name))
	r.must(err)
	return path
}

// subtaskPrefix matches the part of a printed line that depends on the distribution of records.
var subtaskPrefix = regexp.MustCompile(`:\d+> `)

// printing returns a function that runs a bounded example. The arguments are pairs of a flag and a
// name in the example's test data.
func printing(inputs ...string) func(exampleRun) []string {
	return func(r exampleRun) []string {
		flags := slices.Clone(inputs)
		for i := 1; i < len(flags); i += 2 {
			flags[i] = r.testdata(flags[i])
		}
		return r.run(nil, flags...)
	}
}

// run runs the example and returns the lines that it prints. If done is not nil, run stops the job
// when done returns true.
func (r exampleRun) run(done func() bool, flags ...string) (lines []string) {
	r.Helper()
	checkpoints := filepath.Join(r.dir, "checkpoints")
	flags = append(flags, "--checkpoint-dir", checkpoints)
	var printed string
	if r.cluster == nil {
		printed = r.runEmbedded(done, flags)
	} else {
		outputs, err := filepath.Glob(filepath.Join(r.cluster.dir, "taskmanager-*", "out"))
		r.must(err)
		for _, out := range outputs {
			r.must(os.Truncate(out, 0)) // The TaskManager appends.
		}
		j := r.cluster.submit(r.T, r.program, checkpoints, flags...)
		if done != nil {
			j.await("the output", done)
			j.stop(false)
		}
		j.awaitFinished()
		j.wantNoFailures()
		for _, out := range outputs {
			data, err := os.ReadFile(out)
			r.must(err)
			printed += string(data)
		}
	}
	return slices.Collect(strings.Lines(subtaskPrefix.ReplaceAllString(printed, "> ")))
}

func (r exampleRun) runEmbedded(done func() bool, flags []string) string {
	r.Helper()
	var stdout, stderr strings.Builder
	cmd := exec.CommandContext(r.Context(), r.program, append([]string{"run", "--http", "off"}, flags...)...)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	r.must(cmd.Start())
	if done != nil {
		eventually(done) // The caller checks the output.
		r.must(cmd.Process.Signal(suspendSignal))
	}
	if err := cmd.Wait(); err != nil {
		r.Fatalf("%v\n%s", err, &stderr)
	}
	return stdout.String()
}

func (r exampleRun) archive() []string { return r.writing("*.jsonl", "--records", "1000") }
func (r exampleRun) ownSink() []string { return r.writing("*.txt") }

// writing runs a bounded example with --out, and returns the lines of the files that match the pattern.
func (r exampleRun) writing(pattern string, flags ...string) (lines []string) {
	out := filepath.Join(r.dir, "out")
	r.run(nil, append(flags, "--out", out, "--parallelism", "2")...)
	files, err := filepath.Glob(filepath.Join(out, pattern))
	r.must(err)
	for _, name := range files {
		data, err := os.ReadFile(name)
		r.must(err)
		lines = slices.AppendSeq(lines, strings.Lines(string(data)))
	}
	return lines
}

func (r exampleRun) bootstrap() []string {
	savepoint := filepath.Join(r.dir, "savepoint")
	r.must(exec.Command(r.program, "seed", r.testdata("balances.csv"), savepoint).Run())
	return r.run(nil, "-s", savepoint, "--parallelism", "2")
}

// produce writes values to the first partition of a topic.
func (r exampleRun) produce(address, topic string, values ...string) {
	client := connect(r.T, address, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	for _, v := range values {
		r.must(client.ProduceSync(r.Context(), &kgo.Record{Topic: topic, Value: []byte(v)}).FirstErr())
	}
}

func (r exampleRun) kafkaExactlyOnce() (lines []string) {
	address, names := startBroker(r.T)
	input := []string{"one", "two", "three"}
	r.produce(address, names.in, input...)
	consumer := connect(r.T, address, kgo.ConsumeTopics(names.numbered), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	r.run(func() bool {
		// Without a context, the call returns the buffered records at once.
		for _, record := range consumer.PollFetches(nil).Records() { //nolint:staticcheck // see above
			lines = append(lines, string(record.Value))
		}
		return len(lines) >= len(input)
	}, "--bootstrap-servers", address, "--input-topic", names.in, "--output-topic", names.numbered)
	return lines
}

// webhooks posts an event of each of three customers. The server of one customer refuses it.
func (r exampleRun) webhooks() (lines []string) {
	servers := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		if request.URL.Path == "/hooks/bob" {
			w.WriteHeader(http.StatusGone)
		}
	}))
	defer servers.Close()
	// The example's topics have fixed names, so each run needs a broker of its own.
	broker, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(2, "events", "delivered", "dead-letters"))
	r.must(err)
	r.Cleanup(broker.Close)
	address := broker.ListenAddrs()[0]
	client := connect(r.T, address,
		kgo.ConsumeTopics("delivered", "dead-letters"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	customers := []string{"ann", "bob", "cy"}
	for id, customer := range customers {
		event := &kgo.Record{Topic: "events", Key: []byte(customer), Value: fmt.Appendf(nil, `{"id":"%d"}`, id)}
		r.must(client.ProduceSync(r.Context(), event).FirstErr())
	}
	r.run(func() bool {
		// Without a context, the call returns the buffered records at once.
		for _, record := range client.PollFetches(nil).Records() { //nolint:staticcheck // see above
			lines = append(lines, fmt.Sprintf("%s %s %s", record.Topic, record.Key, record.Value))
		}
		return len(lines) >= len(customers)
	}, "--url", servers.URL, "--parallelism", "2", "-Dkafka.bootstrap.servers="+address)
	return lines
}

func (r exampleRun) jetStream() []string {
	url := natstest.Start(r.T).URL()
	client := natstest.Connect(r.T, url)
	client.Create(natsjs.StreamConfig{Name: "IN", Subjects: []string{"in.>"}})
	client.Create(natsjs.StreamConfig{Name: "OUT", Subjects: []string{"out.>"}, AllowAtomicPublish: true})
	const records = 100
	for n := range records {
		client.Put("in.events", fmt.Sprintf(`{"n":%d,"account":"a%d"}`, n, n%7))
	}
	r.run(func() bool { return len(client.Values("OUT", "out.counts")) >= records }, "--nats", url, "--parallelism", "2")
	return client.Values("OUT", "out.counts")
}

func (r exampleRun) metering() (rows []string) {
	if *postgresDir == "" {
		r.Skip("needs -postgres DIR")
	}
	c := &campaign{T: r.T}
	c.address, c.names = startBroker(r.T)
	db := newTableOutput(c).(tableOutput)
	schema, err := os.ReadFile("../../../examples/metering/schema.sql")
	r.must(err)
	db.exec(string(schema))
	client := connect(r.T, c.address)
	usage, plans := c.names.in+"-usage", c.names.in+"-plans"
	// Event time advances only with all partitions of a topic.
	_, err = kadm.NewClient(client).CreateTopics(r.Context(), 1, -1, map[string]*string{"retention.ms": new("-1")}, usage, plans)
	r.must(err)
	// The day 60 closes the periods. Only Ann gets an invoice, because Bob is erased.
	for _, m := range []struct {
		topic string
		day   int
		value string
	}{
		{plans, 1, `{"customer":"ann","zone":"Europe/Paris","billingDay":15,"price":10}`},
		{plans, 1, `{"customer":"bob","billingDay":15,"price":10}`},
		{usage, 2, `{"id":"1","customer":"ann","units":1,"time":"2026-01-02T00:00:00Z"}`},
		{usage, 2, `{"id":"2","customer":"bob","units":2,"time":"2026-01-02T00:00:00Z"}`},
		{usage, 3, `{"id":"1","customer":"ann","units":1,"time":"2026-01-02T00:00:00Z"}`},
		{usage, 3, `{"id":"3","customer":"bob","erase":true}`},
		{usage, 4, `{"id":"4","customer":"ann","units":4,"time":"2099-01-01T00:00:00Z"}`},
		{usage, 60, `{"id":"5"}`},
		{plans, 60, `{"billingDay":1}`},
	} {
		at := time.Date(2026, time.January, m.day, 0, 0, 0, 0, time.UTC)
		r.must(client.ProduceSync(r.Context(), &kgo.Record{Topic: m.topic, Timestamp: at, Value: []byte(m.value)}).FirstErr())
	}
	urlFile := filepath.Join(r.TempDir(), "url")
	r.must(os.WriteFile(urlFile, []byte(db.url), 0o600))
	r.run(func() bool {
		rows = query(db, "SELECT concat_ws(' ', customer, kind, amount) FROM invoice_lines", pgx.RowTo[string])
		return len(rows) > 0
	}, "--usage", usage, "--plans", plans, "--listen", "localhost:0", "--parallelism", "2",
		"-Dkafka.bootstrap.servers="+c.address, "-Dpostgres.url-file="+urlFile)
	if !slices.Equal(rows, []string{"ann invoice 50"}) {
		r.Errorf("the invoice lines are %q", rows)
	}
	return rows
}
