package postgres

import (
	"context"
	"encoding/binary"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"
	"unsafe"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
)

// UpsertSink returns a sink that inserts each record into a table, or updates the row that has the
// record's [Key]. Of several records with one key, the last record of a subtask wins, so partition
// the stream by that key.
//
// Delivery is at least once. After a failure the job writes records again, so a row can show an
// older value until the job has caught up. Each subtask writes a batch in one transaction when
// [BatchSize] or [BatchDelay] is reached, and at every checkpoint. It repeats a batch until the
// server accepts it.
func UpsertSink[T any](table string, opts ...Option) connector.Sink[T, connector.NoCommit] {
	return upsertSink[T]{newConfig(upsertMode, reflect.TypeFor[T](), table, opts)}
}

type upsertSink[T any] struct{ config *config }

func (upsertSink[T]) Delivery() connector.Delivery { return connector.AtLeastOnce }

func (upsertSink[T]) CommittableCodec() codec.Codec[connector.NoCommit] {
	return connector.NoCommitCodec{}
}

func (upsertSink[T]) NewCommitter(connector.CommitterContext) (connector.Committer[connector.NoCommit], error) {
	return nil, nil
}

func (s upsertSink[T]) NewWriter(ctx connector.SinkContext) (connector.Writer[T, connector.NoCommit], error) {
	u, err := s.config.openUpserter(ctx)
	if err != nil {
		return nil, err
	}
	return upsertWriter[T]{u}, nil
}

type upsertWriter[T any] struct{ *upserter }

func (w upsertWriter[T]) Write(vals []T, times []int64) error {
	for i := range vals {
		if err := w.add(unsafe.Pointer(&vals[i]), times[i]); err != nil {
			return err
		}
	}
	return nil
}

// upserter is the part of an upsert writer that needs no type parameter.
type upserter struct {
	*tableWriter
	config *config
	// arrays holds the parameters of the statement: one array of texts per column.
	arrays [][]byte
}

func (c *config) openUpserter(ctx connector.SinkContext) (*upserter, error) {
	w, err := c.openTableWriter(ctx)
	if err != nil {
		return nil, err
	}
	u := &upserter{tableWriter: w, config: c, arrays: make([][]byte, len(w.encoder.columns))}
	if err := w.session.retry(ctx.Context(), "connecting to PostgreSQL", func() error { return u.checkIndex(ctx.Context()) }); err != nil {
		return nil, err
	}
	return u, nil
}

// checkIndex checks that ON CONFLICT can use the key.
func (u *upserter) checkIndex(ctx context.Context) error {
	d := u.destination
	var usable bool
	err := u.session.conn.QueryRow(ctx, `SELECT coalesce(bool_and(indimmediate), false) FROM pg_index i,
		LATERAL (SELECT array(SELECT a.attname::text FROM unnest(i.indkey[0:i.indnkeyatts-1]) k
			LEFT JOIN pg_attribute a ON a.attrelid = i.indrelid AND a.attnum = k) AS names) c
		WHERE indrelid = to_regclass($1) AND indisunique AND indisvalid AND indpred IS NULL AND names @> $2::text[] AND names <@ $2::text[]`,
		d.table.name.String(), d.key).Scan(&usable)
	if err == nil && !usable {
		return fatalf("an upsert needs a unique index on exactly the columns (%[2]s) that is neither partial nor deferrable; "+
			"run CREATE UNIQUE INDEX ON %[1]s (%[2]s) and drop a deferrable constraint on them, or name other columns with postgres.Key", d.table.name, quoteAll(d.key))
	}
	return err
}

func (u *upserter) add(record unsafe.Pointer, eventTime int64) error {
	if err := u.encoder.add(u.ctx.Context(), &u.buffer, record, eventTime); err != nil || u.buffer.len() < u.config.batchSize && !u.buffer.full() {
		return err
	}
	return u.Flush(u.ctx.Context())
}

// FlushDelay implements connector.TimedFlusher.
func (u *upserter) FlushDelay() time.Duration { return u.config.batchDelay }

func (u *upserter) Flush(ctx context.Context) error {
	if u.buffer.len() == 0 {
		return nil
	}
	var t *transaction
	err := u.session.retry(ctx, "writing to PostgreSQL", func() (err error) {
		t, err = begin(ctx, u.session, u.destination, &u.encoder.layout)
		if err != nil {
			return err
		}
		sql := upsertStatement(t.table, t.targets, u.destination.key)
		t.send = func(ctx context.Context, rows rowSource) (int64, error) { return u.send(ctx, sql, rows) }
		if err := t.write(ctx, &u.buffer); err != nil {
			return err
		}
		return t.commit(ctx)
	})
	if err != nil {
		return err
	}
	u.buffer.reset()
	return t.deadLetters.setAside(ctx)
}

func (*upserter) PreCommit(int64) ([]connector.NoCommit, error) { return nil, nil }
func (*upserter) Committed(int64) error                         { return nil }

// upsertStatement returns a statement with one array of texts per column. It casts to types without
// modifiers, because a cast to varchar(n) would truncate a value that the assignment rejects.
func upsertStatement(name tableName, targets []column, key []string) string {
	var names, casts, parameters, updates []string
	for i, c := range targets {
		names = append(names, c.name)
		casts = append(casts, fmt.Sprintf("u.%s::%s", quote(c.name), c.base))
		parameters = append(parameters, fmt.Sprintf("$%d::text[]", i+1))
		if !slices.Contains(key, c.name) {
			updates = append(updates, fmt.Sprintf("%[1]s = EXCLUDED.%[1]s", quote(c.name)))
		}
	}
	action := "NOTHING"
	if len(updates) > 0 {
		action = "UPDATE SET " + strings.Join(updates, ", ")
	}
	return fmt.Sprintf("INSERT INTO %[1]s AS target (%[2]s) SELECT %[3]s FROM unnest(%[4]s) AS u(%[2]s) ON CONFLICT (%[5]s) DO %[6]s",
		name, quoteAll(names), strings.Join(casts, ", "), strings.Join(parameters, ", "), quoteAll(key), action)
}

// send upserts rows with one statement.
func (u *upserter) send(ctx context.Context, sql string, source rowSource) (omitted int64, err error) {
	rows, err := u.lastPerKey(source)
	if err != nil {
		return 0, connector.Fatal(err)
	}
	for i, array := range u.arrays {
		array = array[:0]
		// The header has the dimensions, a flag for NULL, the element type, the length and the lower bound.
		for _, n := range [...]uint32{1, 1, pgtype.TextOID, uint32(len(rows)), 1} {
			array = binary.BigEndian.AppendUint32(array, n)
		}
		u.arrays[i] = array
	}
	l := &u.encoder.layout
	var values [][]byte
	for _, row := range rows {
		if values, err = l.values(values, row); err != nil {
			return 0, connector.Fatal(err)
		}
		for i, value := range values {
			array := binary.BigEndian.AppendUint32(u.arrays[i], nullLength)
			if start := len(array); value != nil {
				array = l.types[i].appendText(array, value)
				binary.BigEndian.PutUint32(array[start-4:], uint32(len(array)-start))
			}
			u.arrays[i] = array
		}
	}
	tag, err := u.session.conn.PgConn().ExecParams(ctx, sql, u.arrays, nil, []int16{pgtype.BinaryFormatCode}, nil).Close()
	if err != nil || !slices.ContainsFunc(l.names, func(name string) bool { return !slices.Contains(u.destination.key, name) }) {
		return 0, err // DO NOTHING does not count the rows that exist.
	}
	return int64(len(rows)) - tag.RowsAffected(), nil
}

// lastPerKey returns the last row of each key, because one statement cannot change a row twice. Keys
// that are equal only for the server, such as 1.0 and 1.00, fail the statement, and the search for
// the bad row then writes them one after the other.
func (u *upserter) lastPerKey(source rowSource) (rows [][]byte, err error) {
	var values [][]byte
	var keys []byte
	last := map[string]int{}
	err = source(func(row []byte) (err error) {
		if values, err = u.encoder.layout.values(values, row); err != nil {
			return err
		}
		start := len(keys)
		for _, at := range u.encoder.key {
			keys = append(binary.AppendUvarint(keys, uint64(len(values[at]))), values[at]...)
		}
		key := unsafe.String(&keys[start], len(keys)-start) // These bytes never change.
		if earlier, ok := last[key]; ok {
			rows[earlier] = nil
		}
		last[key], rows = len(rows), append(rows, row)
		return nil
	})
	return slices.DeleteFunc(rows, func(row []byte) bool { return row == nil }), err
}
