package postgres

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/connector/postgres/internal/client"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/jobcontext"
)

var errOmitted = errors.New("a BEFORE trigger has returned NULL, so the table has not stored the row; " +
	"this is harmless if the trigger writes the row elsewhere or drops it on purpose")

// transaction is an open transaction. It writes to one table at a time, with rows of one layout.
type transaction struct {
	session *session
	// config is the configuration of the table.
	config *config
	table  *catalog.Table
	layout *layout
	// targets holds the column of each value, and key the positions of the key's columns.
	targets []catalog.Column
	key     []int
	// locked holds the description of each table that the transaction has locked.
	locked map[*destination]*catalog.Table
	// ignored counts the rows that IgnoreConflicts has omitted. omitted counts the other rows that the server
	// has accepted but not stored, and omittedFrom is the table of the last of those.
	ignored, omitted int64
	omittedFrom      catalog.TableName
	deadLetters      deadLetters
	// postponed takes the rows that conflict with other rows. If it is nil, they are bad rows.
	postponed *postponedRows
}

// begin begins a transaction that writes to the table of d.
func begin(ctx context.Context, s *session, d *destination, l *layout) (*transaction, error) {
	if err := s.begin(ctx); err != nil {
		return nil, fmt.Errorf("begin a transaction on table %s: %w", d.table.Name, err)
	}
	// The check follows begin, which names the transaction, so a newer attempt either finds the name or is found.
	if err := s.checkAttempt(ctx); err != nil {
		return nil, err
	}
	t := &transaction{session: s, locked: map[*destination]*catalog.Table{}, deadLetters: deadLetters{session: s}}
	if err := t.use(ctx, d, l); err != nil {
		return nil, err
	}
	return t, nil
}

// lock locks the table of d against changes and then describes it again, because the server would misread
// binary values after a change of a column's type.
func (t *transaction) lock(ctx context.Context, d *destination) (*catalog.Table, error) {
	if table := t.locked[d]; table != nil {
		return table, nil
	}
	name := d.table.Name
	if _, err := t.session.exec(ctx, fmt.Sprintf("LOCK TABLE ONLY %s IN ROW EXCLUSIVE MODE", name)); err != nil {
		return nil, fmt.Errorf("lock table %s: %w", name, err)
	}
	table, err := catalog.Describe(ctx, t.session.conn, name)
	t.locked[d] = table
	return table, err
}

// use directs the following rows to the table of d, and locks it.
func (t *transaction) use(ctx context.Context, d *destination, l *layout) (err error) {
	if t.layout == l {
		return nil
	}
	if t.table, err = t.lock(ctx, d); err != nil {
		return err
	}
	if err := t.table.RefuseRules(t.table.InsertRules); err != nil {
		return err
	}
	t.config = d.config
	t.layout = l
	t.key = l.positions(d.key)
	t.deadLetters.destination = d
	if t.targets, err = t.table.Targets(l.names); err == nil && t.key == nil && t.config.upserts() {
		err = fmt.Errorf("the rows lack the key (%s)", catalog.QuoteAll(d.key))
	}
	if err != nil {
		return client.Fatalf("the table has changed since the rows were encoded with the columns (%s), and must accept those rows until they are written: %w", catalog.QuoteAll(l.names), err)
	}
	return nil
}

// send writes rows. It returns the number of rows that the server has accepted but not stored.
func (t *transaction) send(ctx context.Context, rows rowSource) (omitted int64, err error) {
	switch {
	case t.config.upserts():
		return t.changeRows(ctx, rows)
	case t.config.ignoreConflicts:
		return t.insertNewRows(ctx, rows)
	}
	return t.copyRows(ctx, rows)
}

// write writes the rows of a buffer, and passes the bad rows to the dead letters.
func (t *transaction) write(ctx context.Context, rows *rowBuffer) error {
	for i := range rows.len() {
		if err := t.addIfDeadLetter(ctx, rows.row(i), rows.times[i]); err != nil {
			return err
		}
	}
	if t.postponed != nil {
		t.postponed.inChunk = 0
	}
	return t.writeRange(ctx, rows, 0, rows.len())
}

func (t *transaction) addIfDeadLetter(ctx context.Context, row []byte, eventTime int64) error {
	if !isDeadLetter(row) {
		return nil
	}
	bad, err := decodeBadRow(row)
	if err != nil {
		return connector.Fatal(err)
	}
	return t.deadLetters.add(ctx, bad, eventTime)
}

// writeRange writes rows in a savepoint. If the server rejects one of them, it writes both halves in
// the same way, because the server's errors do not reliably name the row. This takes fewer than 2n
// statements for n rows, and sends each row at most 1+log2(n) times.
func (t *transaction) writeRange(ctx context.Context, rows *rowBuffer, from, to int) error {
	for from < to && isDeadLetter(rows.row(from)) {
		from++
	}
	if from == to {
		return nil
	}
	rejection, err := t.trySend(ctx, rows.between(from, to))
	done := rejection == nil
	if err == nil && t.postponed != nil {
		done, err = t.postponed.observe(rows, from, to, rejection)
	}
	if err != nil || done {
		return err
	}
	if middle := (from + to) / 2; middle > from {
		if err := t.writeRange(ctx, rows, from, middle); err != nil {
			return err
		}
		return t.writeRange(ctx, rows, middle, to)
	}
	return t.reject(ctx, rows.row(from), rows.times[from], rejection)
}

// reject passes a row that the server has rejected to the dead letters.
func (t *transaction) reject(ctx context.Context, row []byte, eventTime int64, rejection error) error {
	if t.config.ignoreConflicts && errors.Is(rejection, errSameCheckpoint) {
		t.ignored++
		return nil
	}
	if client.SQLState(rejection) == client.NumericOutOfRange {
		if err := t.checkSequences(ctx); err != nil {
			return err
		}
	}
	texts, err := t.layout.texts(row)
	if err != nil {
		return connector.Fatal(err)
	}
	cause := fmt.Errorf("table %s rejects the row: %w", t.table.Name, client.WithDetail(rejection))
	switch code := client.SQLState(rejection); {
	case isDeletion(row):
		cause = fmt.Errorf("table %s rejects the deletion: %w", t.table.Name, client.WithDetail(rejection))
	case code == client.UniqueViolation && t.config.copies():
		cause = fmt.Errorf("%w (postgres.IgnoreConflicts omits such rows, for example after --rewind)", cause)
	case code == client.ForeignKeyViolation && t.session.config.mode != multiMode && t.config.mode != tableMode:
		cause = fmt.Errorf("%w (if the job writes both tables, use one postgres.MultiSink)", cause)
	}
	return t.deadLetters.add(ctx, t.layout.badRow(texts, t.key, cause), eventTime)
}

// trySend sends rows in a savepoint. If the server rejects a row, trySend undoes the statement and
// returns the server's error as the rejection.
func (t *transaction) trySend(ctx context.Context, rows rowSource) (rejection, err error) {
	return t.try(ctx, t.send, rows)
}

// try is like trySend for any statement.
func (t *transaction) try(ctx context.Context, send statement, rows rowSource) (rejection, err error) {
	s := t.session
	var omitted int64
	if _, err = s.exec(ctx, "SAVEPOINT weir"); err == nil {
		err = s.watch(ctx, func() (err error) {
			omitted, err = send(ctx, rows)
			return err
		})
	}
	rejected := isRowError(err)
	if !rejected && mayBeInputError(err) {
		var checkErr error
		if rejected, checkErr = t.hasMalformedValue(ctx, rows); checkErr != nil {
			err = checkErr
		}
	}
	switch {
	case err == nil:
		if t.config.ignoreConflicts {
			t.ignored += omitted
		} else if omitted > 0 {
			t.omitted, t.omittedFrom = t.omitted+omitted, t.table.Name
		}
		_, err = s.exec(ctx, "RELEASE weir")
	case rejected:
		rejection = err
		_, err = s.exec(ctx, "ROLLBACK TO weir; RELEASE weir")
	}
	if err != nil {
		return nil, fmt.Errorf("write to table %s: %w", t.table.Name, client.WithDetail(err))
	}
	return rejection, nil
}

// end writes the pending dead letters and ends the transaction as session.end does.
func (t *transaction) end(ctx context.Context, sql, wantTag string) error {
	if err := jobcontext.From(ctx).BadRecords.CheckLimit(t.deadLetters.count + t.omitted); err != nil {
		return err
	}
	if err := t.deadLetters.flush(ctx); err != nil {
		return err
	}
	if err := t.session.end(ctx, sql, wantTag); err != nil {
		return fmt.Errorf("end the transaction on table %s: %w", t.table.Name, err)
	}
	t.deadLetters.report(ctx)
	if t.ignored > 0 {
		t.session.owner.Count(health.ConflictsCounter, t.ignored)
	}
	if t.omitted > 0 {
		connector.ReportSkipped(counter{t.session.owner, ctx}, t.omitted, "a row for table "+t.omittedFrom.String(), errOmitted)
	}
	return nil
}

func (t *transaction) commit(ctx context.Context) error { return t.end(ctx, "COMMIT", "COMMIT") }
