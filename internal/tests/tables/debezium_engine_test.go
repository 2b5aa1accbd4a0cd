//go:build long

package tables

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/connector/kafka"
	"github.com/weirstream/weir/connector/kafka/kafkatest"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

const (
	repositoryRoot = "../../.."
	debeziumTopic  = "shop.public.orders"
)

// debeziumPipeline copies the events of the table orders to a topic.
type debeziumPipeline struct {
	*testing.T
	db     *pgx.Conn
	events *bufio.Scanner
	// log is the file with the engine's errors.
	log      string
	broker   *kafkatest.Broker
	producer *kgo.Client
	// fence is the id of the last row of the table customers, whose events show how far the engine has read.
	fence int
}

// startDebezium creates a database, and runs the connector of the manual with further settings until it has taken its snapshot.
func startDebezium(t *testing.T, setup string, settings ...string) *debeziumPipeline {
	if os.Getenv("WEIR_POSTGRES") == "" || os.Getenv("WEIR_DEBEZIUM") == "" {
		t.Skip("WEIR_POSTGRES and WEIR_DEBEZIUM are not both set: no real server")
	}
	t.Parallel()
	p := &debeziumPipeline{T: t, broker: kafkatest.Start(t), log: filepath.Join(t.TempDir(), "log")}
	p.createDatabase()
	p.exec(setup + "; CREATE TABLE customers (id int PRIMARY KEY); INSERT INTO customers VALUES (0)")
	p.broker.CreateTopic(debeziumTopic, 1)
	var err error
	p.producer, err = kgo.NewClient(kgo.SeedBrokers(p.broker.Addr()))
	expect.NoError(t, err)
	t.Cleanup(p.producer.Close)
	p.startEngine(settings)
	p.copyToFence()
	p.change("SELECT") // The snapshot may have read customers first.
	return p
}

func (p *debeziumPipeline) createDatabase() {
	url, err := os.ReadFile(filepath.Join(os.Getenv("WEIR_POSTGRES"), "url"))
	expect.NoError(p.T, err)
	config, err := pgx.ParseConfig(strings.TrimSpace(string(url)))
	expect.NoError(p.T, err)
	admin, err := pgx.ConnectConfig(p.Context(), config)
	expect.NoError(p.T, err)
	config.Database = "debezium_" + strings.ToLower(rand.Text())
	_, err = admin.Exec(p.Context(), "CREATE DATABASE "+config.Database)
	expect.NoError(p.T, err)
	p.db, err = pgx.ConnectConfig(p.Context(), config)
	expect.NoError(p.T, err)
	p.Cleanup(func() {
		ctx := context.WithoutCancel(p.Context())
		expect.NoError(p.T, p.db.Close(ctx))
		// A database with an active slot cannot be dropped.
		_, err := admin.Exec(ctx, "SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE datname = $1", config.Database)
		expect.NoError(p.T, err)
		_, err = admin.Exec(ctx, "DROP DATABASE "+config.Database)
		expect.NoError(p.T, err)
		expect.NoError(p.T, admin.Close(ctx))
	})
}

func (p *debeziumPipeline) startEngine(settings []string) {
	page, err := os.ReadFile(repositoryRoot + "/docs/connectors/debezium.md")
	expect.NoError(p.T, err)
	_, properties, _ := strings.Cut(string(page), "```properties\n")
	properties, _, _ = strings.Cut(properties, "```")
	// The last value of a property wins.
	c := p.db.Config()
	properties += fmt.Sprintf("database.hostname=%s\ndatabase.port=%d\ndatabase.user=%s\ndatabase.password=%s\ndatabase.dbname=%s\nslot.name=%[5]s\n",
		c.Host, c.Port, c.User, c.Password, c.Database) + strings.Join(settings, "\n")
	file := filepath.Join(p.TempDir(), "connector.properties")
	expect.NoError(p.T, os.WriteFile(file, []byte(properties), 0o600))

	ctx, cancel := context.WithTimeout(p.Context(), 5*time.Minute)
	engine := exec.CommandContext(ctx, repositoryRoot+"/scripts/debezium/debezium.sh", "run", file)
	log, err := os.Create(p.log)
	expect.NoError(p.T, err)
	defer log.Close()
	engine.Stderr = log
	_, err = engine.StdinPipe() // The engine runs as long as the pipe is open.
	expect.NoError(p.T, err)
	output, err := engine.StdoutPipe()
	expect.NoError(p.T, err)
	expect.NoError(p.T, engine.Start())
	p.Cleanup(func() {
		cancel()
		_ = engine.Wait() // It was killed.
	})
	p.events = bufio.NewScanner(output)
	p.events.Buffer(nil, 16<<20)
}

func (p *debeziumPipeline) exec(sql string) {
	p.Helper()
	_, err := p.db.Exec(p.Context(), sql)
	expect.NoError(p.T, err)
}

// change runs statements, and returns when the topic has their events.
func (p *debeziumPipeline) change(sql string) {
	p.Helper()
	p.fence++
	p.exec(fmt.Sprintf("%s; INSERT INTO customers VALUES (%d)", sql, p.fence))
	p.copyToFence()
}

func (p *debeziumPipeline) copyToFence() {
	p.Helper()
	orNil := func(text string) []byte { return append([]byte(nil), text...) }
	for p.events.Scan() {
		switch parts := strings.Split(p.events.Text(), "\t"); {
		case parts[0] == debeziumTopic:
			expect.NoError(p.T, p.producer.ProduceSync(p.Context(), &kgo.Record{Topic: debeziumTopic, Key: orNil(parts[1]), Value: orNil(parts[2])}).FirstErr())
		case strings.Contains(parts[1], fmt.Sprintf(`{"id":%d}`, p.fence)):
			return
		}
	}
	log, _ := os.ReadFile(p.log)
	p.Fatalf("the engine has ended (%v):\n%s", p.events.Err(), log)
}

// readDebezium reads the topic to its end, and returns the rows and the job's warnings.
func readDebezium[V any](p *debeziumPipeline, source *kafka.TopicSource[connector.Upsert[primaryKey, V]]) (rows map[int]V, warnings string, err error) {
	var log bytes.Buffer
	out := collect.New[connector.Upsert[primaryKey, V]]()
	err = runner.Run(p.Context(), "read", func(j *stream.Job) { stream.To(stream.From(j, "in", source), "out", out) },
		runner.WithOption("kafka.bootstrap.servers", p.broker.Addr()), runner.WithOption("restart-strategy.type", "none"), runner.WithParallelism(1),
		runner.WithLogger(slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))))
	rows = map[int]V{}
	for _, u := range out.Values() {
		delete(rows, int(u.Key.ID))
		if u.Value != nil {
			rows[int(u.Key.ID)] = *u.Value
		}
	}
	return rows, log.String(), err
}

func readDebeziumEvents[V any](p *debeziumPipeline, opts ...kafka.SourceOption) (map[int]V, string, error) {
	return readDebezium(p, kafka.DebeziumSource(debeziumTopic, codec.JSON[primaryKey](), codec.JSON[kafka.Debezium[V]](), append(opts, kafka.Until(kafka.Latest()))...))
}
