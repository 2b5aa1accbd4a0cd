package postgres

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/jobcontext"
)

var errOmitted = errors.New("a BEFORE trigger has returned NULL, so the table has not stored the row; " +
	"this is harmless if the trigger writes the row elsewhere or drops it on purpose")

// transaction is an open transaction that writes rows of one layout.
type transaction struct {
	session *session
	table   tableName
	layout  *layout
	// targets holds the column of each value, and key the positions of the key's columns.
	targets []column
	key     []int
	// send writes rows with one statement. It returns the number of rows that the server has accepted
	// but not stored in the table, and the field omitted is the sum of those numbers.
	send        func(ctx context.Context, rows rowSource) (omitted int64, err error)
	omitted     int64
	deadLetters deadLetters
}

// begin begins a transaction that inserts rows.
//
// It locks the table against changes and then describes it again, because the server would misread
// binary values after a change of a column's type. Deferred constraints become immediate, so that
// their errors belong to a statement whose rows are known.
func begin(ctx context.Context, s *session, d *destination, l *layout) (*transaction, error) {
	name := d.table.name
	_, err := s.exec(ctx, fmt.Sprintf("BEGIN ISOLATION LEVEL READ COMMITTED; SET CONSTRAINTS ALL IMMEDIATE; LOCK TABLE ONLY %s IN ROW EXCLUSIVE MODE", name))
	if err != nil {
		return nil, fmt.Errorf("begin a transaction on table %s: %w", name, err)
	}
	current, err := describeTable(ctx, s.conn, name)
	if err == nil {
		err = current.refuseRules(current.insertRules)
	}
	if err != nil {
		return nil, err
	}
	t := &transaction{session: s, table: name, layout: l, key: l.positions(d.key), deadLetters: deadLetters{session: s, destination: d}}
	if t.targets, err = current.targets(l.names); err != nil {
		return nil, fatalf("the table has changed since the rows were encoded with the columns (%s), and must accept those rows until they are written: %w", quoteAll(l.names), err)
	}
	t.send = t.copyRows
	return t, nil
}

// write writes the rows of a buffer, and passes the bad rows to the dead letters.
func (t *transaction) write(ctx context.Context, rows *rowBuffer) error {
	for i := range rows.len() {
		if err := t.addIfDeadLetter(ctx, rows.row(i), rows.times[i]); err != nil {
			return err
		}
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
	if err != nil || rejection == nil {
		return err
	}
	if middle := (from + to) / 2; middle > from {
		if err := t.writeRange(ctx, rows, from, middle); err != nil {
			return err
		}
		return t.writeRange(ctx, rows, middle, to)
	}
	texts, err := t.layout.texts(rows.row(from))
	if err != nil {
		return connector.Fatal(err)
	}
	cause := fmt.Errorf("table %s rejects the row: %w", t.table, withDetail(rejection))
	return t.deadLetters.add(ctx, t.layout.badRow(texts, t.key, cause), rows.times[from])
}

// trySend sends rows in a savepoint. If the server rejects a row, trySend undoes the statement and
// returns the server's error as the rejection.
func (t *transaction) trySend(ctx context.Context, rows rowSource) (rejection, err error) {
	s := t.session
	var omitted int64
	if _, err = s.exec(ctx, "SAVEPOINT weir"); err == nil {
		err = s.watch(ctx, func() (err error) {
			omitted, err = t.send(ctx, rows)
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
		t.omitted += omitted
		_, err = s.exec(ctx, "RELEASE weir")
	case rejected:
		rejection = err
		_, err = s.exec(ctx, "ROLLBACK TO weir; RELEASE weir")
	}
	if err != nil {
		return nil, fmt.Errorf("write to table %s: %w", t.table, withDetail(err))
	}
	return rejection, nil
}

// end writes the pending dead letters and ends the transaction as session.end does.
func (t *transaction) end(ctx context.Context, sql, wantTag string) error {
	if err := jobcontext.BadRecordsFrom(ctx).CheckLimit(t.deadLetters.count + t.omitted); err != nil {
		return err
	}
	if err := t.deadLetters.flush(ctx); err != nil {
		return err
	}
	if err := t.session.watch(ctx, func() error { return t.session.end(ctx, sql, wantTag) }); err != nil {
		return fmt.Errorf("end the transaction on table %s: %w", t.table, err)
	}
	t.deadLetters.report(ctx)
	if t.omitted > 0 {
		connector.ReportSkipped(counter{t.session.owner, ctx}, t.omitted, "a row for table "+t.table.String(), errOmitted)
	}
	return nil
}

func (t *transaction) commit(ctx context.Context) error { return t.end(ctx, "COMMIT", "COMMIT") }
