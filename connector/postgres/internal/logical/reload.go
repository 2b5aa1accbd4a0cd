package logical

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/jackc/pglogrepl"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/postgres/internal/client"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/operator/declare"
	tables "github.com/weirstream/weir/table"
)

// A reload reads one table again while the log continues. It is the remedy for every change that the log
// omits. Its steps run between transactions, and each changes the rows and the stored progress together:
//
//  1. When the log has passed the cause, the table gets a new generation. All later changes are valid.
//  2. Each page of rows is read when queries see all emitted changes of the table, so it is at least as new
//     as the stored rows. The transactions up to the page's query pass together with the page, and leave the
//     rows as they were at that position. A row that was right therefore does not change.
//  3. The rows of other generations are deleted.
//
// A sender of PostgreSQL 14 that has decoded a change of a table keeps omitting that table after it has become a
// partition. On that version, step 1 for a partitioned table therefore needs a connection that starts after the cause.

const (
	// firstReloadRows is small, because a reload repeats its first page after each lost connection.
	firstReloadRows = 16
	// The log waits for a page, so a page does not wait long for a lock.
	pageLockTimeout = "SET lock_timeout = '250ms'"
	// A reload tries again after waitPause if it waits for transactions, and after errorPause after an error.
	waitPause  = 100 * time.Millisecond
	errorPause = 2 * time.Second
	// From this version on, a sender notices that a table has become a partition.
	attachmentVersion = 150000
)

// reload is the part of a reload that lasts for one logStream.
type reload struct {
	table  string
	report *connector.Retry
	// from is a position after the causes that the catalog has shown, which findings counts.
	from     pglogrepl.LSN
	findings int
	// renews is true while the reload needs a new connection, which starts with a transaction after from.
	renews bool
	// writers holds the transactions that may have changed the table before from, and emitted holds those
	// that commit later. A transaction is removed once queries see it.
	writers, emitted []uint32
	// began is zero before the first step. complete is true after the last page.
	began, notBefore time.Time
	complete         bool
	// rows is the size of the next page.
	rows int
}

// Reloadable returns the option with which a restore reloads the table if its stored rows are not whole.
func (t *Table) Reloadable() declare.Option {
	return declare.Option{Value: declare.Setting(func(c *declare.Call) {
		c.Storage.Reloadable = t.name.String()
		for _, source := range c.Sources() {
			source.ReloadsTables = true
		}
	})}
}

func warnOfReload(ctx context.Context, t *describedTable, cause string) {
	health.Logger(ctx).Warn(fmt.Sprintf("reloading table %s, because %s; until then the job may have outdated rows of it", t.Name, cause))
}

func (s streamServer) requestReload(t *describedTable, cause string) {
	if o := &s.decoder.origin; !o.Progress[t.schema.Name].Due {
		o.update(t.schema.Name, func(p *tableProgress) { p.Due = true })
		warnOfReload(s.ctx, t, cause)
	}
}

// nextReload returns the table whose turn it is, or "".
func (o *origin) nextReload(now time.Time) (table string) {
	// A table that the job awaits comes first, then an interrupted reload, and then the longest wait.
	var first int64
	for _, t := range o.Tables {
		p := o.Progress[t.Name]
		turn := p.NotBefore
		switch {
		case p.Awaited:
			turn = -2
		case p.Reading:
			turn = -1
		}
		isDue := p.isReloading() && turn <= now.UnixMilli()
		comesFirst := table == "" || turn < first
		if isDue && comesFirst {
			table, first = t.Name, turn
		}
	}
	return table
}

// planReload sets s.reload if a reload is due.
func (s *logStream) planReload(ctx context.Context) error {
	o, queries := &s.decoder.origin, &s.reader.conn
	table := o.nextReload(time.Now())
	if s.reload != nil || table == "" {
		return nil
	}
	r := &reload{table: table, report: connector.NewRetry(ctx, "reloading table "+table), findings: o.Progress[table].findings, rows: firstReloadRows}
	return s.query(ctx, func(ctx context.Context) (err error) {
		r.renews = queries.ServerVersion() < attachmentVersion && s.decoder.catalog.find(table).Kind == "p"
		if r.from, err = queries.flushLog(ctx); err == nil && r.renews { // That version also sends an empty transaction.
			_, err = queries.Exec(ctx, `SELECT pg_logical_emit_message(true, 'weir', '')`)
		}
		if err == nil {
			r.writers, err = s.openWriters(ctx, s.decoder.catalog.find(table))
		}
		if err == nil {
			s.reload = r
		}
		return err
	})
}

// endReload forgets s.reload, which may be nil.
func (s *logStream) endReload() {
	if s.reload != nil {
		s.reload.report.Succeeded()
		s.reload = nil
	}
}

// continueReload follows each message while s.reload is set.
func (s *logStream) continueReload(ctx context.Context) error {
	d, r := &s.decoder, s.reload
	if n := len(r.emitted); d.commit.LSN >= r.from && (n == 0 || r.emitted[n-1] != d.transaction) {
		r.emitted = append(r.emitted, d.transaction)
	}
	// A new connection starts with the last transaction, which must therefore follow the cause.
	tooEarlyToRenew := r.renews && d.at.Last.LSN < r.from
	if !d.isExact() || d.at.LSN < r.from || tooEarlyToRenew || time.Now().Before(r.notBefore) {
		return nil
	}
	if r.renews {
		r.renews = false
		d.mark() // The next connection resumes with the present origin.
		return cmp.Or(s.deliver(ctx), errRenewal)
	}
	// All positions of a batch have the same origin, so the earlier ones must not get this step's progress.
	if err := s.deliver(ctx); err != nil {
		return err
	}
	if err := s.query(ctx, s.stepReload); err != nil {
		return err
	}
	d.markIfExact()
	if time.Now().Before(r.notBefore) {
		return nil
	}
	if err := s.planReload(ctx); err != nil {
		return err
	}
	return s.sendStatus(0, true) // The answer leads to the next step, even if the log is quiet.
}

func (s *logStream) stepReload(ctx context.Context) error {
	d, r := &s.decoder, s.reload
	if r.began.IsZero() {
		// After a later finding, the log may have invalid changes after this position.
		d.origin.update(r.table, func(p *tableProgress) {
			if !p.Reading {
				p.Generation = 1 + rand.Uint32N(1<<32-1)
				p.Reading = true
				p.Due = p.findings != r.findings
			}
		})
		r.began, d.version = time.Now(), d.version+1
	}
	if r.complete {
		// A change of the table that is still unknown could have hidden rows from the pages.
		if err := s.checkCatalog(ctx); err != nil {
			return err
		}
	}
	switch {
	case !d.origin.Progress[r.table].Reading: // A finding has ended the reload.
	case r.complete:
		t := d.catalog.find(r.table)
		t.decoder.add(d.batch, tables.Prune, d.origin.generationOf(r.table), nil)
		d.origin.update(r.table, func(p *tableProgress) { p.Reading, p.After, p.Awaited = false, nil, false })
		health.Logger(ctx).Info(fmt.Sprintf("table %s is reloaded", t.Name), "duration", time.Since(r.began).Round(time.Millisecond))
	default:
		return s.reloadPage(ctx)
	}
	pause := max(s.reader.ReloadPause, time.Since(r.began))
	d.origin.update(r.table, func(p *tableProgress) { p.NotBefore = time.Now().Add(pause).UnixMilli() })
	s.endReload()
	return nil
}

func (s *logStream) reloadPage(ctx context.Context) error {
	d := &s.decoder
	r := s.reload
	queries := &s.reader.conn
	seen, err := s.awaitVisible(ctx, r.emitted)
	if err != nil {
		return err
	}
	r.writers, r.emitted = slices.DeleteFunc(r.writers, seen.sees), slices.DeleteFunc(r.emitted, seen.sees)
	if open := slices.Concat(r.writers, r.emitted); len(open) > 0 {
		r.postpone(queries.Address, errReloadWaits(open[0]), waitPause)
		return nil
	}
	t := d.catalog.find(r.table)
	scan := rangeScan{conn: queries, table: t, rows: r.rows, rest: keyRange{
		Table: r.table, Generation: d.origin.generationOf(r.table), After: d.origin.Progress[r.table].After, Partitions: t.partitions(),
	}}
	if _, err := queries.Exec(ctx, pageLockTimeout); err != nil {
		return err
	}
	page, failure := scan.readPage(ctx)
	if failure != nil && (client.SQLState(failure) == "" || queries.IsClosed()) {
		return failure
	}
	if _, err := queries.Exec(ctx, "RESET enable_sort; "+sourceSettings); err != nil {
		return err
	}
	if failure != nil || len(page.bad) > 0 {
		if err := s.checkCatalog(ctx); err != nil || !d.origin.Progress[r.table].Reading {
			return err
		}
	}
	if failure != nil {
		r.postpone(queries.Address, failure, errorPause)
		return nil
	}
	if err := s.noteAhead(ctx); err != nil {
		return err
	}
	r.report.Succeeded()
	r.rows, r.complete = scan.rows, page.last
	d.addPage(r.table, page)
	return nil
}

func (r *reload) postpone(address string, cause error, pause time.Duration) {
	r.report.Failed(address, cause)
	r.notBefore = time.Now().Add(pause)
}

// addPage appends the rows of a reload to the batch, and records the progress.
func (d *logDecoder) addPage(table string, page *fetched) {
	if len(page.ends) == 0 {
		return
	}
	d.batch.records = append(d.batch.records, page.records...)
	for _, bad := range page.bad {
		d.batch.bad = append(d.batch.bad, undecodable{len(d.batch.ends), bad.record})
	}
	d.origin.noteSetAside(table, page.bad)
	d.origin.update(table, func(p *tableProgress) { p.After = page.splitAt(len(page.ends) - 1).Range.After })
}
