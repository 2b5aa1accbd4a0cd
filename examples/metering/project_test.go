//go:build long

package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/examples/internal/strict"
	"github.com/weirstream/weir/internal/base/backoff"
)

// asJob is the variable with which the test binary runs the job, so that a test can kill it.
const asJob = "METERING_TEST_IS_JOB"

func TestMain(m *testing.M) {
	if os.Getenv(asJob) != "" {
		main()
		return
	}
	m.Run()
}

// TestRealMetering compares the job with a model. It uses the broker in WEIR_KAFKA, or else an in-process broker.
func TestRealMetering(t *testing.T) {
	if os.Getenv("WEIR_POSTGRES") == "" {
		t.Skip("WEIR_POSTGRES is not set: no real server")
	}
	all, customers := generate(1, 100_000)
	want := newModel(all)
	r := newRig(t)

	r.newDeployment()
	runs := [][]string{{"-p", "2"}, {"-p", "2"}, {"-p", "3", "-Dstate.backend.type=lsm", "-Dstate.backend.lsm.memory=24mb"}, {"-p", "16"}}
	parts := slices.Collect(slices.Chunk(all, len(all)/len(runs)+1))
	for i, flags := range runs {
		r.produce(parts[i])
		if i == len(runs)-1 {
			r.produceEnd(all[len(all)-1].arrival.Add(40 * day))
		}
		kill := r.start(flags...)
		if i < len(runs)-1 {
			middle := parts[i][len(parts[i])/2].arrival
			r.await(func() error {
				return r.compare(fmt.Sprintf("SELECT DISTINCT 'x' FROM hourly_meters WHERE starts > to_timestamp(%d)", middle.Unix()), "x")
			})
		} else {
			r.awaitModel(want, customers)
			r.must(r.compare("SELECT DISTINCT kind FROM invoice_lines", "correction", "invoice"))
		}
		kill()
	}

	r.newDeployment() // A replay.
	kill := r.start("-p", "1")
	r.awaitModel(want, customers)
	kill()
}

const partitions = 3

type rig struct {
	*testing.T
	ctx     context.Context
	brokers string
	client  *kgo.Client
	// topic is the prefix of the topics.
	topic string
	// newDeployment sets the next three fields, and start sets the others.
	db               *pgx.Conn
	url, checkpoints string
	address, log     string
}

func (r *rig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func uniqueName() string { return "metering_" + strings.ToLower(rand.Text()) }

func newRig(t *testing.T) *rig {
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	t.Cleanup(cancel)
	r := &rig{T: t, ctx: ctx, brokers: os.Getenv("WEIR_KAFKA"), topic: uniqueName()}
	if r.brokers == "" {
		fake, err := kfake.NewCluster(kfake.NumBrokers(1))
		r.must(err)
		t.Cleanup(fake.Close)
		r.brokers = fake.ListenAddrs()[0]
	}
	var err error
	r.client, err = kgo.NewClient(kgo.SeedBrokers(strings.Split(r.brokers, ",")...), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	r.must(err)
	t.Cleanup(r.client.Close)
	keepOldRecords := map[string]*string{"retention.ms": new("-1")}
	for suffix, n := range map[string]int32{"-usage": partitions, "-plans": 1} {
		_, err = kadm.NewClient(r.client).CreateTopic(ctx, n, 1, keepOldRecords, r.topic+suffix)
		r.must(err)
	}
	return r
}

// newDeployment gives the next runs empty tables and no checkpoint.
func (r *rig) newDeployment() {
	data, err := os.ReadFile(filepath.Join(os.Getenv("WEIR_POSTGRES"), "url"))
	r.must(err)
	name := uniqueName()
	r.url, r.checkpoints = strings.TrimSpace(string(data))+"&search_path="+name, r.TempDir()
	db, err := pgx.Connect(r.ctx, r.url)
	r.must(err)
	r.db = db
	r.Cleanup(func() {
		_, _ = db.Exec(context.Background(), "DROP SCHEMA "+name+" CASCADE")
		_ = db.Close(context.Background())
	})
	schema, err := os.ReadFile("schema.sql")
	r.must(err)
	_, err = db.Exec(r.ctx, "CREATE SCHEMA "+name+";"+string(schema))
	r.must(err)
}

func (r *rig) produce(all []message) {
	var records []*kgo.Record
	for _, m := range all {
		record, value := &kgo.Record{Topic: r.topic + "-plans", Timestamp: m.arrival}, any(m.plan)
		if u := m.usage; u != nil { // The events of a customer, and so the copies of an event, are in one partition.
			record.Topic, record.Partition, value = r.topic+"-usage", int32(u.Customer[len(u.Customer)-1])%partitions, u
		}
		var err error
		record.Value, err = json.Marshal(value)
		r.must(err)
		records = append(records, record)
	}
	r.must(r.client.ProduceSync(r.ctx, records...).FirstErr())
}

// produceEnd closes all windows, with a message of another customer in each partition.
func (r *rig) produceEnd(at time.Time) {
	all := []message{{arrival: at, plan: &plan{Customer: "end", BillingDay: 1}}}
	for i := range partitions {
		name := fmt.Sprint("end", i)
		all = append(all, message{arrival: at, usage: &usage{ID: name, Customer: name, Time: at}})
	}
	r.produce(all)
}

// start starts the job, and returns a function that kills it and checks its log.
func (r *rig) start(flags ...string) (kill func()) {
	free, err := net.Listen("tcp", "127.0.0.1:0")
	r.must(err)
	r.address, r.log = free.Addr().String(), filepath.Join(r.TempDir(), "log")
	r.must(free.Close())
	log, err := os.Create(r.log)
	r.must(err)
	defer log.Close()
	self, err := os.Executable()
	r.must(err)
	job := exec.CommandContext(r.ctx, self, slices.Concat([]string{
		"run", "--usage", r.topic + "-usage", "--plans", r.topic + "-plans", "--listen", r.address, "--checkpoint-dir", r.checkpoints,
		"--checkpoint-interval", "200ms", "-Dkafka.bootstrap.servers=" + r.brokers,
	}, flags)...)
	job.Env = []string{asJob + "=1", "WEIR_POSTGRES_URL=" + r.url, "TMPDIR=" + r.TempDir()}
	job.Stdout, job.Stderr = log, log
	r.must(job.Start())
	return func() {
		r.must(job.Process.Kill())
		_ = job.Wait() // It reports the signal.
		strict.Check(r.T, r.readLog())
	}
}

func (r *rig) readLog() string {
	log, err := os.ReadFile(r.log)
	r.must(err)
	return string(log)
}

// await fails the test with the last error of check if that does not succeed in time.
func (r *rig) await(check func() error) {
	r.Helper()
	waiting, cancel := context.WithTimeout(r.ctx, 2*time.Minute)
	defer cancel()
	for err := check(); err != nil; err = check() {
		if !backoff.Sleep(waiting, 200*time.Millisecond) {
			r.Fatalf("%v\nThe log of the job:\n%s", err, r.readLog())
		}
	}
}

func (r *rig) awaitModel(want *model, customers []string) {
	r.Helper()
	for _, name := range customers {
		r.await(func() error { return r.compareBalance(name, want.balances[name]) })
	}
	queries := want.queries()
	for range 2 { // A query that expects no rows also succeeds before the job has finished.
		for query, rows := range queries {
			r.await(func() error { return r.compare(query, rows...) })
		}
	}
	for _, name := range customers {
		r.must(r.compareBalance(name, want.balances[name]))
	}
}

// compare compares the sorted rows of a query.
func (r *rig) compare(query string, want ...string) error {
	rows, _ := r.db.Query(r.ctx, query) // CollectRows returns the error.
	got, err := pgx.CollectRows(rows, pgx.RowTo[string])
	slices.Sort(got)
	if err != nil || slices.Equal(got, want) {
		return err
	}
	same := 0
	for same < min(len(got), len(want)) && got[same] == want[same] {
		same++
	}
	next := func(rows []string) []string { return rows[same:min(same+3, len(rows))] }
	return fmt.Errorf("%s: %d rows, want %d; after %d equal ones: got %q, want %q", query, len(got), len(want), same, next(got), next(want))
}

// compareBalance compares a live read. The zero balance stands for an unknown customer.
func (r *rig) compareBalance(customer string, want balance) error {
	request, err := http.NewRequestWithContext(r.ctx, http.MethodGet, "http://"+r.address+"/balances/"+customer, nil)
	r.must(err)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	var got balance
	if response.StatusCode != http.StatusNotFound {
		err = json.NewDecoder(response.Body).Decode(&got)
	}
	got.Last = 0 // It depends on the order of arrival.
	if err != nil || got != want {
		return fmt.Errorf("the balance of %s is %+v (%s), want %+v", customer, got, response.Status, want)
	}
	return nil
}
