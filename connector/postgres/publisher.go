package postgres

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/connector/postgres/internal/client"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/base/newer"
)

// publisher implements writeahead.Publisher. The kit repeats its calls after an error.
//
// The rows are durable in the log before their checkpoint completes, and stay there until the marker has passed them.
// One transaction writes a batch and advances the marker, so a crash commits both or neither. After a crash or a lost
// response, the marker shows which of the two has happened. The marker is replaced only if it still has its previous
// value, so a paused process of an earlier attempt cannot publish a batch a second time.
type publisher struct {
	session      *session
	markers      catalog.TableName
	destinations []*destination
	// orderMatters is true for a TableSink whose rows can conflict with each other.
	orderMatters bool
	// hasTargets is true once the target rows are stored.
	hasTargets bool
}

func (c *config) openPublisher(ctx context.Context, o connector.CommitterContext) (writeahead.Publisher[[]byte], error) {
	s, all, err := c.open(ctx, o, true)
	if err != nil {
		return nil, err
	}
	p := &publisher{session: s, markers: all[0].markers, destinations: all}
	d := all[0]
	if c.mode == tableMode && len(c.logOptions) > 0 {
		err = s.retry(ctx, "connecting to PostgreSQL", func() error {
			found, err := readConstraints(ctx, s, d.table, d.key)
			p.orderMatters = err == nil && (len(found.indexes) > 0 || found.refersToItself)
			return err
		})
	}
	if err != nil {
		return nil, err
	}
	return p, nil
}

// NeedsWholeCheckpoints makes the kit ignore writeahead.MaxBatchBytes, which could separate rows that
// are valid only together.
func (p *publisher) NeedsWholeCheckpoints() bool { return p.orderMatters }

func (p *publisher) Marker(ctx context.Context, key writeahead.Key) (m writeahead.Marker, err error) {
	err = p.session.try(ctx, func() (err error) {
		m, err = readMarker(ctx, p.session, p.markers, key)
		return err
	})
	return m, err
}

func unreadableLog(cause error) error {
	return client.Fatalf("cannot read the write-ahead log: %w", newer.OrAdvise(cause, "run the previous version of the job until it has published the log, and suspend it"))
}

func (p *publisher) Publish(ctx context.Context, b *writeahead.Batch[[]byte]) error {
	tables, err := parseTables(b.Format, p.session.config.tableNames())
	if err != nil {
		return unreadableLog(err)
	}
	first := slices.IndexFunc(tables, func(l loggedTable) bool { return l.layout != nil })
	if first < 0 {
		return unreadableLog(errors.New("the list of tables is empty"))
	}
	return p.session.try(ctx, func() error {
		if !p.hasTargets {
			if err := recordTargets(ctx, p.session, p.destinations); err != nil {
				return err
			}
			p.hasTargets = true
		}
		t, err := begin(ctx, p.session, p.destinations[first], tables[first].layout)
		if err != nil {
			return err
		}
		// The marker comes first, so that a second publisher of the batch stops before it sends rows.
		if err := advanceMarker(ctx, p.session, p.markers, b.Key, b.Previous, b.Marker); err != nil {
			return err
		}
		log := func(fn func([]byte, int64) error) error { return b.Encoded(ctx, fn) }
		if err := writeTables(ctx, t, log, p.destinations, tables); err != nil {
			return err
		}
		return t.commit(ctx)
	})
}

// loggedRows calls fn with each row and each dead letter of one table, or with each record of a log, and returns the first error.
type loggedRows func(fn func(row []byte, eventTime int64) error) error

// rows selects the rows of the table from the records of a log.
func (l loggedTable) rows(log loggedRows, d *destination) loggedRows {
	return func(fn func([]byte, int64) error) error {
		return log(func(record []byte, eventTime int64) error {
			row, ok := bytes.CutPrefix(record, l.prefix)
			switch {
			case !ok:
				return nil
			case isDeletion(row) && !d.config.upserts():
				return unreadableLog(fmt.Errorf("it has deletions for table %s, into which the sink only inserts", d.table.Name))
			}
			return fn(row, eventTime)
		})
	}
}

// postponedDeletions holds the deletions of one table in memory.
type postponedDeletions struct {
	rows rowBuffer
	// superseded is true for a deletion that is not the last change of its key.
	superseded []bool
}

// add returns the index of the deletion.
func (p *postponedDeletions) add(row []byte, eventTime int64) int {
	p.rows.add(row, eventTime)
	p.superseded = append(p.superseded, false)
	return p.rows.len() - 1
}

// takeFrom returns rows without the deletions, which it keeps. The result may be read only once.
func (p *postponedDeletions) takeFrom(rows loggedRows, appendKey func(dst, row []byte) ([]byte, error)) loggedRows {
	var key []byte
	last := map[string]int{}
	return func(fn func([]byte, int64) error) error {
		return rows(func(row []byte, eventTime int64) (err error) {
			if isDeadLetter(row) {
				return fn(row, eventTime)
			}
			if key, err = appendKey(key[:0], row); err != nil {
				return err
			}
			if earlier, ok := last[string(key)]; ok {
				p.superseded[earlier] = true
			}
			if !isDeletion(row) {
				return fn(row, eventTime)
			}
			last[string(key)] = p.add(row, eventTime)
			return nil
		})
	}
}

func (p *postponedDeletions) each(fn func([]byte, int64) error) error {
	for i, superseded := range p.superseded {
		if !superseded {
			if err := fn(p.rows.row(i), p.rows.times[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

// writeRows streams the rows into one COPY, if the table is written with COPY. Only if the server rejects
// a row does it read them again, in chunks that are small enough to search for the bad rows.
func writeRows(ctx context.Context, t *transaction, rows loggedRows) error {
	if t.config.mode == tableMode {
		return writeInAnyOrder(ctx, t, rows)
	}
	if !t.config.copies() {
		return writeChunks(ctx, t, rows)
	}
	hasDeadLetters := false
	rejection, err := t.trySend(ctx, func(fn func(row []byte) error) error {
		return rows(func(row []byte, _ int64) error {
			if isDeadLetter(row) {
				hasDeadLetters = true
				return nil
			}
			return fn(row)
		})
	})
	switch {
	case err != nil:
		return err
	case rejection != nil:
		return writeChunks(ctx, t, rows)
	case hasDeadLetters:
		return rows(func(row []byte, eventTime int64) error { return t.addIfDeadLetter(ctx, row, eventTime) })
	}
	return nil
}

// searchRows limits the chunks of a batch. Each failed statement leaves its rows in the table as dead
// tuples.
const searchRows = 4096

func writeChunks(ctx context.Context, t *transaction, rows loggedRows) error {
	var chunk rowBuffer
	err := rows(func(row []byte, eventTime int64) error {
		chunk.add(row, eventTime)
		if chunk.len() < searchRows && !chunk.full() {
			return nil
		}
		defer chunk.reset()
		return t.write(ctx, &chunk)
	})
	if err != nil {
		return err
	}
	return t.write(ctx, &chunk)
}

func (p *publisher) Close() error {
	p.session.close()
	return nil
}
