package postgres

import (
	"bytes"
	"context"
	"slices"
)

// A MultiSink writes a batch table by table, which takes few statements. Two kinds of change do not fit that order. A
// deletion from a parent, which is a table to which a later table refers, must wait for the changes of the children.
// And if that deletion cascades and the batch writes its key again, it must take effect between the earlier children,
// which it removes, and the later children, which stay.

// writeTables writes the first of the tables and then the others. It reads the log once for each table.
func writeTables(ctx context.Context, t *transaction, log loggedRows, all []*destination, tables []loggedTable) error {
	if len(all) == 0 {
		return nil
	}
	d, table := all[0], tables[0]
	writeLater := func(log loggedRows) error { return writeTables(ctx, t, log, all[1:], tables[1:]) }
	if table.layout == nil {
		return writeLater(log)
	}
	if err := t.use(ctx, d, table.layout); err != nil {
		return err
	}
	t.reportChangedDates(d)
	isParent := slices.ContainsFunc(all[1:], func(later *destination) bool { return later.table.RefersTo(d.table) })
	if !isParent || !d.config.upserts() {
		if err := writeRows(ctx, t, table.rows(log, d)); err != nil {
			return err
		}
		return writeLater(log)
	}
	p := &parent{t: t, destination: d, table: table, log: log, pending: map[string]pendingDeletion{}, rewriteOf: map[string]*rewrite{}}
	if err := p.writeUpserts(ctx); err != nil {
		return err
	}
	if err := p.writeChildren(ctx, tables[1:], writeLater); err != nil {
		return err
	}
	if p.deletions.rows.len() == 0 {
		return nil
	}
	return p.write(ctx, p.deletions.each)
}

// parent orders the changes of a table to which a later table refers. A position counts the records of the log from 1.
type parent struct {
	t           *transaction
	destination *destination
	table       loggedTable
	log         loggedRows

	// deletions come last. pending holds, by key, those that no later change has superseded.
	deletions postponedDeletions
	pending   map[string]pendingDeletion
	// rewrites are in the order of the log. rewriteOf holds the latest one of each key that has any.
	rewrites  []*rewrite
	rewriteOf map[string]*rewrite
	// rowsInteract is true if a constraint links the rows of different keys. It is read at the first rewrite.
	rowsInteract bool
}

type pendingDeletion struct {
	// index is that in parent.deletions.
	index, position int
}

// rewrite holds cascading deletions and the upserts that follow them. They are written after the children that precede
// position, and before all other children.
type rewrite struct {
	position int
	rows     rowBuffer
}

func (p *parent) write(ctx context.Context, rows loggedRows) error {
	if err := p.t.use(ctx, p.destination, p.table.layout); err != nil {
		return err
	}
	return writeChunks(ctx, p.t, rows)
}

// writeUpserts writes the rows that may precede all children, and keeps the others.
func (p *parent) writeUpserts(ctx context.Context) error {
	var position int
	counted := func(fn func([]byte, int64) error) error {
		return p.log(func(record []byte, eventTime int64) error {
			position++
			return fn(record, eventTime)
		})
	}
	keyOf := p.keyFunc(ctx)
	return p.write(ctx, func(fn func([]byte, int64) error) error {
		return p.table.rows(counted, p.destination)(func(row []byte, eventTime int64) error {
			if isDeadLetter(row) {
				return fn(row, eventTime)
			}
			key, err := keyOf(row)
			if err != nil {
				return err
			}
			if kept, err := p.keep(ctx, key, position, row, eventTime); kept || err != nil {
				return err
			}
			return fn(row, eventTime)
		})
	})
}

// keyFunc returns a function that identifies the key of each row in turn. Its result is valid until the next call.
//
// Aliases matter only from the first deletion on, and exist only if a spelling is unusual. Until both have occurred, only
// usual spellings are noted in p, and those stand for their aliases.
func (p *parent) keyFunc(ctx context.Context) func(row []byte) ([]byte, error) {
	var key []byte
	var known aliases
	var sawDeletion, sawUnusual, searched bool
	appendKey, isUnusual := p.t.keyAppender(), p.t.unusualKeyTest()
	return func(row []byte) (_ []byte, err error) {
		sawDeletion = sawDeletion || isDeletion(row)
		sawUnusual = sawUnusual || (sawDeletion && isUnusual(row))
		if sawUnusual && !searched {
			searched = true
			if known, err = p.t.findAliases(ctx, p.table.rows(p.log, p.destination)); err != nil {
				return nil, err
			}
		}
		if key, err = appendKey(key[:0], row); err != nil {
			return nil, err
		}
		key = known.resolve(key)
		return key, nil
	}
}

// keep stores a change that must wait for children, and reports whether it has.
func (p *parent) keep(ctx context.Context, key []byte, position int, row []byte, eventTime int64) (bool, error) {
	earlier, wasDeleted := p.pending[string(key)]
	if wasDeleted {
		p.deletions.superseded[earlier.index] = true
		delete(p.pending, string(key))
	}
	if isDeletion(row) {
		p.pending[string(key)] = pendingDeletion{p.deletions.add(row, eventTime), position}
		return true, nil
	}
	// Without a cascade, the upsert replaces the deletion, so that the children need not leave in between.
	if wasDeleted && p.t.table.Cascades {
		r, err := p.rewriteAfter(ctx, earlier.position, position)
		if err != nil {
			return false, err
		}
		r.rows.add(p.deletions.rows.row(earlier.index), p.deletions.rows.times[earlier.index])
		p.rewriteOf[string(key)] = r
	}
	// The rows of other keys do not wait without need: a child from another subtask may precede its parent in the log.
	r := p.rewriteOf[string(key)]
	if p.rowsInteract {
		r = p.rewrites[len(p.rewrites)-1]
	}
	if r != nil {
		r.rows.add(row, eventTime)
	}
	return r != nil, nil
}

// rewriteAfter returns a rewrite between a deletion and the upsert of its key. Each rewrite costs statements for all
// later tables, so keys share one where they can.
func (p *parent) rewriteAfter(ctx context.Context, deletion, upsert int) (*rewrite, error) {
	if len(p.rewrites) == 0 {
		c, err := readConstraints(ctx, p.t.session, p.t.table, p.destination.key)
		if err != nil {
			return nil, err
		}
		p.rowsInteract = len(c.indexes) > 0 || c.refersToItself
	} else if last := p.rewrites[len(p.rewrites)-1]; last.position > deletion {
		return last, nil
	}
	r := &rewrite{position: upsert}
	p.rewrites = append(p.rewrites, r)
	return r, nil
}

// maxSectionBytes bounds the rows of later tables that wait in memory for the next rewrite.
const maxSectionBytes = 64 << 20

// writeChildren writes the later tables, in the sections into which the rewrites divide the log.
func (p *parent) writeChildren(ctx context.Context, later []loggedTable, writeLater func(loggedRows) error) error {
	if len(p.rewrites) == 0 {
		return writeLater(p.log)
	}
	var section rowBuffer
	writeSection := func() error {
		if section.len() == 0 {
			return nil
		}
		defer section.reset()
		return writeLater(section.each)
	}
	position, rewrites := 0, p.rewrites
	err := p.log(func(record []byte, eventTime int64) error {
		position++
		if len(rewrites) > 0 && rewrites[0].position == position {
			due := rewrites[0]
			rewrites = rewrites[1:]
			if err := writeSection(); err != nil {
				return err
			}
			return p.write(ctx, due.rows.each)
		}
		if slices.ContainsFunc(later, func(l loggedTable) bool { return l.layout != nil && bytes.HasPrefix(record, l.prefix) }) {
			section.add(record, eventTime)
		}
		if len(section.data) < maxSectionBytes {
			return nil
		}
		return writeSection()
	})
	if err != nil {
		return err
	}
	return writeSection()
}
