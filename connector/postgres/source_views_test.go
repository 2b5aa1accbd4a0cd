//go:build long

package postgres

import (
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/host/local"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	tables "github.com/weirstream/weir/table"
)

const (
	// A transaction that changes all accounts exceeds one poll.
	bankAccounts, bankOffices, firstBalance = 1500, 5, 1000
	bankSchema                              = `CREATE TABLE offices (id int PRIMARY KEY, name text NOT NULL);
		CREATE TABLE deposits (id int PRIMARY KEY, office int NOT NULL, balance bigint NOT NULL);
		INSERT INTO offices SELECT i, 'first' FROM generate_series(0, 4) i;
		INSERT INTO deposits SELECT i, i % 5, 1000 FROM generate_series(0, 1499) i`
)

type (
	office  struct{ Name string }
	deposit struct {
		Office  int
		Balance int64
	}
	// holding is a deposit that is joined with its office.
	holding struct {
		Office  string
		Balance int64
	}
	ledgerRow struct {
		id int
		holding
	}
)

// bank changes the database, and knows all states that it has had.
type bank struct {
	*follower
	rng      *rand.Rand
	offices  [bankOffices]string
	deposits [bankAccounts]deposit

	holdings *tables.View[int, holding]
	total    *tables.View[int, int64]

	seed maphash.Seed
	mu   sync.Mutex
	// states has the digest of each state, and rows each row of any state.
	states map[uint64]bool
	rows   map[ledgerRow]bool
	// checked counts the answers of Get and Scan, and the updates of the subscriber.
	checked [3]atomic.Int64
}

func (b *bank) current() map[int]holding {
	all := map[int]holding{}
	for id, d := range b.deposits {
		all[id] = holding{b.offices[d.Office], d.Balance}
	}
	return all
}

func (b *bank) digest(rows map[int]holding) (sum uint64) {
	for id, s := range rows {
		sum += maphash.Comparable(b.seed, ledgerRow{id, s})
	}
	return sum
}

// record precedes the commit of the model's state.
func (b *bank) record() {
	rows := b.current()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.states[b.digest(rows)] = true
	for id, s := range rows {
		b.rows[ledgerRow{id, s}] = true
	}
}

// transact commits a random transaction. None changes the total.
func (b *bank) transact(large bool) {
	from := b.rng.IntN(bankAccounts)
	to := b.rng.IntN(bankAccounts)
	amount := 1 + b.rng.Int64N(99)
	b.deposits[from].Balance -= amount
	b.deposits[to].Balance += amount
	sql := fmt.Sprintf("UPDATE deposits SET balance = balance - %d WHERE id = %d;", amount, from)
	switch kind, o := b.rng.IntN(6), b.rng.IntN(bankOffices); {
	case large:
		for id := range b.deposits {
			b.deposits[id].Balance += amount * int64(2*(id/(bankAccounts/2))-1)
		}
		sql += fmt.Sprintf("UPDATE deposits SET balance = balance - %d WHERE id < %d; UPDATE deposits SET balance = balance + %[1]d WHERE id >= %[2]d;", amount, bankAccounts/2)
	case kind == 0:
		b.offices[o] = fmt.Sprint("name-", b.rng.Uint32())
		sql += fmt.Sprintf("DELETE FROM offices WHERE id = %d; INSERT INTO offices VALUES (%[1]d, '%s');", o, b.offices[o])
	case kind < 3:
		b.deposits[from].Office = o
		sql += fmt.Sprintf("UPDATE deposits SET office = %d WHERE id = %d;", o, from)
	case kind == 3:
		sql += "SET LOCAL synchronous_commit = off;"
	}
	b.record()
	b.exec(fmt.Sprintf("BEGIN; %s UPDATE deposits SET balance = balance + %d WHERE id = %d; COMMIT", sql, amount, to))
}

func (b *bank) build(j *stream.Job) {
	db := Open(j, "db")
	db.source.WholeChanges, db.source.SlotPatience = 100, 0
	holdings := tables.JoinOn(Table[int, deposit](db, "deposits"), Table[int, office](db, "offices"), "joined",
		func(d deposit) (int, bool) { return d.Office, true }, func(d deposit, o office) holding { return holding{o.Name, d.Balance} })
	tables.Serve(holdings, "holdings", b.holdings)
	tables.Serve(tables.GroupBy(holdings, "sum", func(holding) int { return 0 }, agg.Sum(func(s holding) int64 { return s.Balance })), "total", b.total)
}

// run starts the job with a random backend. kill ends it without a snapshot.
func (b *bank) run(parallelism int) (kill func()) {
	o := b.options
	o.Parallelism = parallelism
	o.Checkpoint.Interval = 50 * time.Millisecond
	o.Restart = checkpoint.None{}
	if b.rng.IntN(2) == 0 {
		o.StateBackend, o.LSMDir = local.LSM, b.t.TempDir()
	}
	job, ended := jobtest.Job(b.t, o, b.build), make(chan error, 1)
	ctx, cancel := context.WithCancel(jobcontext.With(b.t.Context(), func(v *jobcontext.Values) { v.Postgres = b.settings }))
	go func() { ended <- job.Run(ctx) }()
	kill = sync.OnceFunc(func() {
		cancel()
		if err := <-ended; !errors.Is(err, context.Canceled) {
			b.t.Errorf("the job has ended with %v", err)
		}
	})
	b.t.Cleanup(kill)
	return kill
}

// answered reports whether a read has succeeded. It may fail only while the job is down.
func (b *bank) answered(ctx context.Context, err error) bool {
	if err != nil && ctx.Err() == nil && !errors.Is(err, state.ErrNotReady) {
		b.t.Error(err)
	}
	return err == nil
}

func (b *bank) wantKnownState(kind int, rows map[int]holding) {
	b.checked[kind].Add(1)
	digest := b.digest(rows)
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.states[digest] && !b.t.Failed() {
		b.t.Errorf("reader %d has a state with %d rows that the database never had", kind, len(rows))
	}
}

func (b *bank) get(ctx context.Context) {
	if total, found, err := b.total.Get(ctx, 0); b.answered(ctx, err) && (!found || total != bankAccounts*firstBalance) && !b.t.Failed() {
		b.t.Errorf("the total is %d, %t", total, found)
	}
	id := int(b.checked[0].Load() * 7 % bankAccounts)
	if s, _, err := b.holdings.Get(ctx, id); b.answered(ctx, err) {
		b.checked[0].Add(1)
		b.mu.Lock()
		defer b.mu.Unlock()
		if !b.rows[ledgerRow{id, s}] && !b.t.Failed() {
			b.t.Errorf("account %d never had the row %v", id, s)
		}
	}
}

func (b *bank) scan(ctx context.Context) (map[int]holding, error) {
	rows, err := b.holdings.Scan(ctx, tables.Range[int]{})
	all := map[int]holding{}
	for _, r := range rows {
		all[r.Key] = r.Value
	}
	return all, err
}

func (b *bank) watch(ctx context.Context) {
	held := map[int]holding{}
	for u, err := range b.holdings.Watch(ctx, tables.Range[int]{}) {
		if !b.answered(ctx, err) {
			return
		}
		if u.Reset {
			clear(held)
		}
		for _, c := range u.Changes {
			if old, had := held[c.Key]; had != (c.Old != nil) || had && old != *c.Old {
				b.t.Errorf("account %d had the row %v, but the change has %v", c.Key, old, c.Old)
			}
			delete(held, c.Key)
			if c.New != nil {
				held[c.Key] = *c.New
			}
		}
		b.wantKnownState(2, held)
	}
}

// read checks reads of each kind until stop is called.
func (b *bank) read() (stop func()) {
	ctx, cancel := context.WithCancel(b.t.Context())
	var readers sync.WaitGroup
	repeat := func(pause time.Duration, read func(context.Context)) {
		readers.Go(func() {
			for backoff.Sleep(ctx, pause) {
				read(ctx)
			}
		})
	}
	repeat(200*time.Microsecond, b.get)
	repeat(time.Millisecond, b.watch)
	repeat(5*time.Millisecond, func(ctx context.Context) {
		if rows, err := b.scan(ctx); b.answered(ctx, err) {
			b.wantKnownState(1, rows)
		}
	})
	return func() {
		cancel()
		readers.Wait()
	}
}

func (b *bank) wantOwnWrites() {
	b.t.Helper()
	ctx, cancel := context.WithTimeout(b.t.Context(), time.Minute)
	defer cancel()
	expect.NoError(b.t, b.holdings.Sync(ctx))
	rows, err := b.scan(ctx)
	expect.NoError(b.t, err)
	if !maps.Equal(rows, b.current()) {
		b.t.Fatal("a scan after Sync is stale")
	}
}

func runBank(t *testing.T, seed uint64, lives, transactions int) {
	b := &bank{
		follower: newFollower(newDB(t, bankSchema)), rng: rand.New(rand.NewPCG(seed, 0)), seed: maphash.MakeSeed(),
		holdings: tables.NewView[int, holding](), total: tables.NewView[int, int64](), states: map[uint64]bool{}, rows: map[ledgerRow]bool{},
	}
	copy(b.offices[:], slices.Repeat([]string{"first"}, bankOffices))
	for id := range b.deposits {
		b.deposits[id] = deposit{id % bankOffices, firstBalance}
	}
	b.record()
	defer b.read()()
	for life := range lives {
		parallelism := 1 + b.rng.IntN(4)
		if life%3 == 1 {
			parallelism = 16
		}
		kill := b.run(parallelism)
		for i := range transactions {
			b.transact(b.rng.IntN(12) == 0)
			if i > 5 && b.rng.IntN(4) == 0 {
				b.wantOwnWrites()
			}
			if b.rng.IntN(transactions) == 0 { // The reader loses its connection.
				b.exec(`SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE pid IN (SELECT active_pid FROM pg_replication_slots WHERE slot_name ~ '` + b.schema + `')`)
			}
		}
		b.wantOwnWrites()
		b.transact(true)
		kill()
	}
	gets := b.checked[0].Load()
	scans := b.checked[1].Load()
	updates := b.checked[2].Load()
	t.Logf("seed %d: checked %d rows, %d scans and %d updates", seed, gets, scans, updates)
	if min(gets, scans, updates) == 0 {
		t.Error("a kind of read has never answered")
	}
}

func TestRealSourceViewsShowOnlyStatesOfTheBank(t *testing.T) { runBank(t, 1, 3, 40) }

func TestRealSlowSourceViewsShowOnlyStatesOfTheBank(t *testing.T) {
	for seed := range uint64(4) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { runBank(t, 2+seed, 8, 150) })
	}
}

// The log names only the truncated partition, and a reload deletes its rows.
func TestRealSourceSyncWaitsForAReloadAndReconnects(t *testing.T) {
	f := newFollower(newDB(t, partitionedItems)).start().wantLoaded()
	for _, sql := range []string{
		"TRUNCATE low", "DELETE FROM items WHERE id = 12",
		`SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE query LIKE 'SELECT at::text, pg_backend_pid()%'; DELETE FROM items WHERE id = 13`,
	} {
		f.exec(sql)
		expect.NoError(t, f.view.Sync(t.Context()))
		f.wantLoaded()
	}
}
