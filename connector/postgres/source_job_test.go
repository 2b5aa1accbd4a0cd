//go:build long

package postgres

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/control/observe"
	"github.com/weirstream/weir/internal/control/setaside"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/stream"
	tables "github.com/weirstream/weir/table"
)

// The tests of the source that share a server are not parallel at the top level, because a new slot
// would wait for the prepared transactions of the sinks' tests.

const (
	fillItems     = "; INSERT INTO items SELECT i, 'item ' || i FROM generate_series(1, 15) i"
	followedItems = "CREATE TABLE items (id int PRIMARY KEY, name text, other int)" + fillItems
	// The second partition has its columns in another order.
	partitionedItems = `CREATE TABLE items (id int PRIMARY KEY, name varchar(50)) PARTITION BY RANGE (id);
		CREATE TABLE low PARTITION OF items FOR VALUES FROM (0) TO (10);
		CREATE TABLE high (name varchar(50), id int NOT NULL); ALTER TABLE items ATTACH PARTITION high FOR VALUES FROM (10) TO (20)` + fillItems
)

// follower is a job that serves the table items, whose ids are below 40.
type follower struct {
	*testDB
	options  local.Options
	settings jobcontext.Postgres
	dry      bool
	// slotPatience is 0 unless a test has two jobs. memory is 0 for that of the machine.
	slotPatience time.Duration
	memory       int64
	// badRecords is the folder for the bad records of the source and of the table more, or empty.
	badRecords string
	// extend adds to the job. It may be nil.
	extend   func(*Database)
	view     *tables.View[int, item]
	job      *local.Job
	recorder *observe.Recorder
	// err is valid once ended is closed.
	ended  chan struct{}
	err    error
	cancel context.CancelFunc
}

func newFollower(db *testDB) *follower {
	db.dropSlotsAtEnd()
	return &follower{
		testDB: db, settings: jobcontext.Postgres{SlotName: db.schema, URL: func() string { return db.url }},
		options: local.Options{Parallelism: 2, Restart: checkpoint.None{}, Checkpoint: checkpoint.Options{Dir: db.t.TempDir(), Interval: time.Hour}},
	}
}

func (db *testDB) slots() []Slot {
	all, err := Slots(db.context(), URL(db.url))
	expect.NoError(db.t, err)
	return slices.DeleteFunc(all, func(s Slot) bool { return !strings.Contains(s.Name, db.schema) })
}

// awaitInactive waits until the server has noticed the end of the job. It also works in a cleanup.
func (db *testDB) awaitInactive() {
	db.exec(`SET statement_timeout = '1min'; DO $$ BEGIN WHILE EXISTS (SELECT FROM pg_replication_slots WHERE (active OR temporary) AND slot_name ~ '` + db.schema + `')
		LOOP PERFORM pg_sleep(0.01); END LOOP; END $$`)
}

func (db *testDB) dropSlotsAtEnd() {
	db.t.Cleanup(func() {
		db.awaitInactive()
		for _, s := range db.slots() {
			expect.NoError(db.t, DropSlot(db.context(), s.Name, URL(db.url)))
		}
	})
}

func (f *follower) start() *follower {
	f.view, f.ended = tables.NewView[int, item](), make(chan struct{})
	f.job = f.newJob(func(j *stream.Job) {
		db := Open(j, "db")
		db.source.CatalogPeriod = 0
		db.source.ReloadPause = 0
		db.source.SlotPatience = f.slotPatience
		tables.Serve(Table[int, item](db, "items"), "view", f.view)
		if f.extend != nil {
			f.extend(db)
		}
	})
	ctx, cancel := context.WithTimeout(jobcontext.With(f.t.Context(), func(v *jobcontext.Values) { v.Postgres, v.Memory = f.settings, f.memory }), 3*time.Minute)
	f.cancel, f.recorder = cancel, observe.NewRecorder(time.Now)
	ctx = observe.NewContext(ctx, f.recorder)
	if f.dry {
		ctx = jobcontext.With(ctx, func(v *jobcontext.Values) { v.DryRun = true })
	}
	go func() {
		f.err = f.job.Run(ctx)
		close(f.ended)
	}()
	f.t.Cleanup(f.kill)
	return f
}

func (f *follower) newJob(build func(*stream.Job)) *local.Job {
	if f.badRecords == "" {
		return jobtest.Job(f.t, f.options, build)
	}
	j := stream.NewJob("test")
	build(j)
	g, err := j.Build()
	expect.NoError(f.t, err)
	for _, n := range slices.Clone(g.Nodes) {
		if n.ID == "db" || n.ID == "db-more" {
			expect.NoError(f.t, setaside.Add(g, n, filepath.Join(f.badRecords, n.ID), setaside.Options{ExactlyOnce: true}))
		}
	}
	job, err := local.New(g, f.options)
	expect.NoError(f.t, err)
	return job
}

func (f *follower) kill() {
	f.cancel()
	<-f.ended
}

func (f *follower) checkpoint() {
	f.t.Helper()
	_, err := f.job.Checkpoint(f.t.Context())
	expect.NoError(f.t, err)
}

func (f *follower) stop() {
	f.t.Helper()
	f.checkpoint()
	f.kill()
	f.awaitInactive()
}

// rows waits until the job is loaded.
func (f *follower) rows() (rows []string) {
	f.t.Helper()
	await(f.t, "the end of the load", func() bool {
		select {
		case <-f.ended:
			f.t.Fatalf("the job has ended: %v", f.err)
		default:
		}
		var failed error
		rows = nil
		for id := range 40 {
			row, found, err := f.view.Get(f.t.Context(), id)
			failed = errors.Join(failed, err)
			if found {
				rows = append(rows, fmt.Sprint(row.ID, " ", row.Name))
			}
		}
		return failed == nil
	})
	return rows
}

const itemRows = "SELECT id || ' ' || name::text FROM items ORDER BY id"

// wantLoaded checks that the first answers of the job equal the table.
func (f *follower) wantLoaded() *follower {
	f.t.Helper()
	f.expect(itemRows, f.rows()...)
	return f
}

// apply runs each statement, and waits until the job has the rows of the table.
func (f *follower) apply(statements ...string) {
	f.t.Helper()
	for _, sql := range statements {
		f.exec(sql)
		want := f.texts(itemRows)
		await(f.t, "the result of "+sql, func() bool { return slices.Equal(f.rows(), want) })
	}
}

func (f *follower) wantRefused(parts ...string) {
	f.t.Helper()
	<-f.ended
	wantFatal(f.t, f.err, parts...)
}

// wantNewSnapshot checks that the job ends with a cause, and that the remedy works.
func (f *follower) wantNewSnapshot(cause string) {
	f.t.Helper()
	f.wantRefused(cause, "-Dpostgres.snapshot=2")
	f.exec("DELETE FROM items WHERE id IN (3, 13)")
	f.settings.Snapshot, f.options.Parallelism = 2, 3
	f.start().wantLoaded()
}

// wantReloaded checks that the job gets the rows of the table, and then stops it. The log must name the cause.
func (f *follower) wantReloaded(log *followerLog, cause string) {
	f.t.Helper()
	await(f.t, "the end of a reload", func() bool { f.rows(); return log.count("is reloaded") > 0 })
	f.apply("")
	f.stop()
	if log.count(cause) == 0 {
		f.t.Errorf("the log lacks %q: %s", cause, &log.text)
	}
}

// The enumerator logs these messages before the first range and, in a parallel snapshot, after the last range.
const beforeRanges, afterRanges = "reading from PostgreSQL", "the snapshot is read"

// followerLog records the log of a follower, and blocks the writer of each message in pauses, in order.
type followerLog struct {
	f      *follower
	mu     sync.Mutex
	text   strings.Builder
	pauses []string
	paused chan chan struct{}
}

func (f *follower) recordLog(pauses ...string) *followerLog {
	l := &followerLog{f: f, pauses: pauses, paused: make(chan chan struct{}, len(pauses))}
	f.options.Logger = slog.New(slog.NewTextHandler(l, nil))
	return l
}

func (l *followerLog) Write(line []byte) (int, error) {
	if len(l.pauses) > 0 && strings.Contains(string(line), l.pauses[0]) {
		resume := make(chan struct{})
		l.pauses = l.pauses[1:]
		l.paused <- resume
		select {
		case <-resume:
		case <-l.f.t.Context().Done():
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(line)
}

func (l *followerLog) count(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), text)
}

// inPause calls fn during the next pause.
func (l *followerLog) inPause(fn func()) {
	select {
	case resume := <-l.paused:
		defer close(resume)
		fn()
	case <-l.f.ended:
		l.f.t.Fatalf("the job has ended: %v", l.f.err)
	}
}

// want checks how often the log has a text. The job must have ended.
func (l *followerLog) want(count int, text string) {
	l.f.t.Helper()
	if got := l.count(text); got != count {
		l.f.t.Errorf("the log has %q %d times, want %d: %s", text, got, count, &l.text)
	}
}
