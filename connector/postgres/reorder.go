package postgres

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/postgres/internal/client"
	"github.com/weirstream/weir/internal/health"
)

// A TableSink receives the last change of each key in no particular order, so a constraint may reject a
// row only because another row is not written yet. The sink postpones such rows, and writes them together
// at the end of the transaction.

// maxSearchedConflicts is the number of a chunk's rows that the sink postpones one by one. It then postpones
// whole ranges of that chunk, because the search costs statements and would find little to write.
const maxSearchedConflicts = 32

// manyRejections is the number of rejected statements after which the sink reports its search for an order.
const manyRejections = 1000

// maxStatementBytes keeps the parameters of a statement below the server's limit.
const maxStatementBytes = maxRowBytes

// dependsOnOrder reports whether the change of another row may remove the cause of a rejection.
func dependsOnOrder(rejection error) bool {
	return slices.Contains([]string{client.UniqueViolation, client.ExclusionViolation, client.ForeignKeyViolation, client.RestrictViolation},
		client.SQLState(rejection))
}

type postponedRow struct {
	// data is nil once a later change of the key has superseded the row.
	data      []byte
	eventTime int64
	// rejection is the server's last answer to the row.
	rejection error
}

// postponedRows holds at most one change of each key.
type postponedRows struct {
	rows      []*postponedRow
	byKey     map[string]*postponedRow
	appendKey func(dst, row []byte) ([]byte, error)
	key       []byte
	// constraints reads the catalog at its first call.
	constraints func() (*constraints, error)
	// inChunk counts the rows that were postponed from the current chunk.
	inChunk int
}

// supersede drops the postponed change of the key of a row.
func (p *postponedRows) supersede(row []byte) (err error) {
	if p.key, err = p.appendKey(p.key[:0], row); err != nil {
		return err
	}
	if earlier := p.byKey[string(p.key)]; earlier != nil {
		earlier.data = nil
	}
	return nil
}

func (p *postponedRows) add(row []byte, eventTime int64) error {
	if err := p.supersede(row); err != nil {
		return err
	}
	r := &postponedRow{data: slices.Clone(row), eventTime: eventTime}
	p.rows, p.byKey[string(p.key)] = append(p.rows, r), r
	p.inChunk++
	return nil
}

// observe takes the outcome of a statement for a range of rows. It reports whether the caller is done with them.
func (p *postponedRows) observe(rows *rowBuffer, from, to int, rejection error) (done bool, err error) {
	switch {
	case rejection == nil && len(p.rows) == 0:
		return true, nil
	case rejection == nil:
		return true, rows.between(from, to)(p.supersede)
	case !dependsOnOrder(rejection):
		return false, nil
	case to-from > 1 && p.inChunk < maxSearchedConflicts:
		return false, nil // The caller divides the range to find the rejected rows.
	}
	if c, err := p.constraints(); err != nil || c.refersOutward(rejection) {
		return false, err
	}
	for i := from; i < to && err == nil; i++ {
		if !isDeadLetter(rows.row(i)) {
			err = p.add(rows.row(i), rows.times[i])
		}
	}
	return true, err
}

// takeAll postpones all rows, and returns only the dead letters. The result may be read only once.
func (p *postponedRows) takeAll(rows loggedRows) loggedRows {
	return func(fn func([]byte, int64) error) error {
		return rows(func(row []byte, eventTime int64) error {
			if isDeadLetter(row) {
				return fn(row, eventTime)
			}
			return p.add(row, eventTime)
		})
	}
}

// writeInAnyOrder writes the changes of a TableSink.
func writeInAnyOrder(ctx context.Context, t *transaction, rows loggedRows) error {
	p := &postponedRows{byKey: map[string]*postponedRow{}, appendKey: t.keyAppender()}
	p.constraints = sync.OnceValues(func() (*constraints, error) {
		return readConstraints(ctx, t.session, t.table, t.deadLetters.destination.key)
	})
	var deletions postponedDeletions
	refersToItself, err := hasOwnKey(ctx, t.session, t.table)
	if err != nil {
		return err
	}
	rows = t.protectSurvivors(ctx, rows, refersToItself)
	if refersToItself {
		switch c, err := p.constraints(); {
		case err != nil:
			return err
		case c.followsItself: // An action may change any row that is written before it.
			rows = p.takeAll(rows)
		case c.deletionsCascade: // An early deletion would cascade to the rows that are about to get another parent, and to their children.
			rows = deletions.takeFrom(rows, t.keyAppender())
		}
	}
	t.postponed = p
	err = writeChunks(ctx, t, rows)
	t.postponed = nil
	if err == nil {
		err = deletions.each(p.add)
	}
	if err != nil || len(p.rows) == 0 {
		return err
	}
	defer func() { t.session.arrays = nil }() // They may have grown far beyond a chunk.
	c, err := p.constraints()
	if err != nil {
		return err
	}
	return (&reordering{transaction: t, constraints: c}).write(ctx, slices.DeleteFunc(p.rows, func(r *postponedRow) bool { return r.data == nil }))
}

// reordering writes the postponed rows of a transaction.
type reordering struct {
	*transaction
	*constraints
	// rejections counts the statements that the server has rejected.
	rejections int
}

// write writes rows, and passes those that no order can write to the dead letters. A rejected row keeps
// its old values, which other rows may have taken, so write then begins again without that row.
func (r *reordering) write(ctx context.Context, rows []*postponedRow) error {
	for len(rows) > 0 {
		omitted := r.omitted
		if _, err := r.session.exec(ctx, "SAVEPOINT weir_order"); err != nil {
			return err
		}
		rejected, err := r.tryWrite(ctx, rows)
		if err != nil {
			return err
		}
		if len(rejected) == 0 {
			_, err := r.session.exec(ctx, "RELEASE weir_order")
			return err
		}
		if _, err := r.session.exec(ctx, "ROLLBACK TO weir_order; RELEASE weir_order"); err != nil {
			return err
		}
		r.omitted = omitted
		// A row with a bad value may be the only reason why the others have failed.
		if bad, _ := partition(rejected, func(row *postponedRow) bool { return !dependsOnOrder(row.rejection) }); len(bad) > 0 {
			rejected = bad
		}
		for _, row := range rejected {
			if err := r.reject(ctx, row.data, row.eventTime, row.rejection); err != nil {
				return err
			}
			row.data = nil
		}
		rows = slices.DeleteFunc(rows, func(row *postponedRow) bool { return row.data == nil })
	}
	return nil
}

// tryWrite returns the rows that the server rejects. The caller must then undo all changes.
func (r *reordering) tryWrite(ctx context.Context, rows []*postponedRow) (rejected []*postponedRow, err error) {
	deletions, upserts := partition(rows, func(row *postponedRow) bool { return isDeletion(row.data) })
	allUpserts := slices.Clone(upserts)
	mayDelete := func() bool { return len(upserts) == 0 || len(r.dependents) == 0 }
	// Foreign keys and deferrable constraints are checked at the end of a statement, so one statement often suffices.
	if len(r.dependents) == 0 {
		deletions, err = r.sendTogether(ctx, deletions, r.send)
	} else if len(upserts) > 0 {
		err = r.deleteUnneeded(ctx, deletions)
	}
	if err != nil {
		return nil, err
	}
	if upserts, err = r.sendTogether(ctx, upserts, r.send); err != nil {
		return nil, err
	}
	omitted := r.omitted
	released := false
	checked := false
	if len(upserts) > 0 {
		if released, err = r.releaseValues(ctx, upserts, deletions); err != nil {
			return nil, err
		}
	}
	for before := -1; len(upserts)+len(deletions) != before; {
		if before >= 0 && !mayDelete() { // The last pass may have given the dependent rows another parent.
			if err := r.deleteUnneeded(ctx, deletions); err != nil {
				return nil, err
			}
		}
		before = len(upserts) + len(deletions)
		if upserts, err = r.sendAccepted(ctx, upserts, r.send); err != nil {
			return nil, err
		}
		if mayDelete() && !checked {
			checked = true
			if rejected, err = r.checkCascades(ctx, deletions); err != nil || len(rejected) > 0 {
				return rejected, err
			}
		}
		if mayDelete() {
			if deletions, err = r.sendAccepted(ctx, deletions, r.send); err != nil {
				return nil, err
			}
		}
		// A chain of rows that wait for each other may run in either direction.
		slices.Reverse(upserts)
		slices.Reverse(deletions)
	}
	switch {
	case len(upserts) > 0:
		return upserts, nil // They may be the reason why deletions have failed.
	case len(deletions) > 0:
		return deletions, nil
	case released && r.omitted > omitted:
		return nil, client.Fatalf("rows of table %s exchange unique values, but a BEFORE trigger has returned NULL for one of them, which would keep a temporary value; "+
			"make the constraint DEFERRABLE, or change the trigger", r.table.Name)
	}
	return r.restoreReferences(ctx, allUpserts)
}

// statement sends rows, and returns the number of rows that the server has accepted but not stored.
type statement func(ctx context.Context, rows rowSource) (omitted int64, err error)

// sendTogether sends rows in one statement. It returns all rows if the server rejects it or they are too large.
func (r *reordering) sendTogether(ctx context.Context, rows []*postponedRow, send statement) (rejected []*postponedRow, _ error) {
	size := 0
	for _, row := range rows {
		size += len(row.data)
	}
	mustDivide := len(rows) > 1 && size > maxStatementBytes
	if len(rows) == 0 || mustDivide {
		return rows, nil
	}
	rejection, err := r.try(ctx, send, sourceOf(rows))
	if rejection == nil {
		return nil, err
	}
	r.rejections++
	if r.rejections == manyRejections {
		r.session.owner.Logger().Warn("the constraints reject many rows of a checkpoint, and the search for an order that they allow may take long; "+
			"check that the job's table satisfies them", "table", r.table.Name.String(), "cause", health.Message(ctx, client.WithDetail(rejection).Error()))
	}
	rows[0].rejection = rejection // It counts only if the statement had no other row.
	return rows, nil
}

func sourceOf(rows []*postponedRow) rowSource {
	return func(fn func([]byte) error) error {
		for _, row := range rows {
			if err := fn(row.data); err != nil {
				return err
			}
		}
		return nil
	}
}

// sendAccepted sends the rows that the server accepts, and returns the others with their rejections.
func (r *reordering) sendAccepted(ctx context.Context, rows []*postponedRow, send statement) (rejected []*postponedRow, err error) {
	if rows, err = r.sendTogether(ctx, rows, send); len(rows) <= 1 {
		return rows, err
	}
	first, err := r.sendAccepted(ctx, rows[:len(rows)/2], send)
	if err != nil {
		return nil, err
	}
	second, err := r.sendAccepted(ctx, rows[len(rows)/2:], send)
	return slices.Concat(first, second), err
}

func partition(rows []*postponedRow, matches func(*postponedRow) bool) (matching, others []*postponedRow) {
	for _, row := range rows {
		if matches(row) {
			matching = append(matching, row)
		} else {
			others = append(others, row)
		}
	}
	return matching, others
}

// conflictError is the error of a TableSink's row that conflicts with other rows. The row may be valid in the
// job's table, so the remedy concerns the constraint.
func conflictError(e *connector.RecordError) error {
	remedy := "if rows exchange values, make the constraint DEFERRABLE; otherwise drop the constraint, or correct the other row if the job has not written it"
	if code := client.SQLState(e.Err); code == client.ForeignKeyViolation || code == client.RestrictViolation {
		remedy = "sinks commit independently, so if the job also writes the other table, drop the foreign key or add options=-csession_replication_role%3Dreplica " +
			"to the sink's URL, which turns off foreign keys and triggers; otherwise correct the other table"
	}
	e.Err = fmt.Errorf("%w; %s. The rows stay in the log, and the next start writes them", e.Err, remedy)
	return e
}
