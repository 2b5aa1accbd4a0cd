package postgres

import (
	"errors"
	"reflect"
	"slices"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/badrecord"
	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// Target is a table of a [MultiSink] for records of type T. [InsertInto] and [UpsertInto] create targets.
type Target[T any] struct {
	config *config
	// bind returns a function that passes each row of a record to add.
	bind func(add func(row erased.Ref)) func(record T)
}

// InsertInto returns a target that inserts rows into a table. The sink calls rows for each record, and
// rows calls emit any number of times before it returns. Subtasks call rows concurrently. The fields of R
// fill the columns as the package comment describes. The options are [Key] and [IgnoreConflicts].
func InsertInto[T, R any](table string, rows func(record T, emit func(R)), opts ...Option) Target[T] {
	return newTarget(insertTargetMode, table, rows, opts)
}

// UpsertInto is like [InsertInto], but updates the row with the same [Key] if there is one. The last row
// of a key wins, so all rows of a key must come from one subtask. The options are [Key] and [DeleteWhen].
func UpsertInto[T, R any](table string, rows func(record T, emit func(R)), opts ...Option) Target[T] {
	return newTarget(upsertTargetMode, table, rows, opts)
}

func newTarget[T, R any](m mode, table string, rows func(T, func(R)), opts []Option) Target[T] {
	c := newConfig(m, reflect.TypeFor[R](), table, opts)
	if rows == nil {
		c.invalid("the function for table %s is nil", c.table)
	}
	return Target[T]{c, func(add func(erased.Ref)) func(T) {
		var current R // One variable for all rows saves an allocation per row.
		emit := func(row R) {
			current = row
			add(erased.RefTo(&current))
		}
		return func(record T) { rows(record, emit) }
	}}
}

// MultiSink returns a sink that changes one or more tables exactly once. It works like [Sink], and one
// transaction holds a checkpoint's changes of all tables.
//
// The sink writes the tables in the order of targets, so a table must precede the tables whose foreign
// keys refer to it; otherwise the job ends at its start. Deletions from such a table come after the
// changes of the later tables. If the checkpoint writes a deleted key again, ON DELETE CASCADE still
// removes the rows that precede the new row; without such an action, the sink only updates the row.
//
// The [MarkerTable] and the [DeadLetterTable] are in the schema of the first target, unless their names
// have a schema. A bad row does not affect the other rows of its record.
func MultiSink[T any](targets []Target[T], opts ...Option) connector.Sink[T, writeahead.Committable] {
	c := &config{mode: multiMode, markerTable: catalog.TableName{Name: defaultMarkerTable}}
	if len(targets) == 0 {
		c.invalid("there is no target; pass at least one")
	}
	for i, t := range targets {
		if t.config == nil {
			c.invalid("target %d is the zero value; create it with postgres.InsertInto or postgres.UpsertInto", i)
			continue
		}
		c.targets = append(c.targets, t.config)
		c.err = errors.Join(c.err, t.config.err)
	}
	for _, o := range opts {
		o(c)
	}
	return multiSink[T]{newRowLog(c, multiSink[T]{}), slices.Clone(targets)}
}

type multiSink[T any] struct {
	*rowLog
	targets []Target[T]
}

func (s multiSink[T]) NewWriter(ctx connector.SinkContext) (connector.Writer[T, writeahead.Committable], error) {
	log, err := s.openWriter(ctx)
	if err != nil {
		return nil, err
	}
	w := &multiWriter[T]{logWriter: log}
	for i, t := range s.targets {
		w.targets = append(w.targets, t.bind(func(row erased.Ref) {
			if w.err == nil {
				w.err = w.encoders[i].add(w.ctx, &w.buffer, row, w.eventTime)
			}
		}))
	}
	return w, nil
}

type multiWriter[T any] struct {
	*logWriter
	targets []func(record T)
	// eventTime is that of the current record, and err is the first error of its rows.
	eventTime int64
	err       error
}

func (w *multiWriter[T]) Write(vals []T, times []int64) error {
	return w.writeEach(len(vals), func(i int) error {
		w.eventTime, w.err = times[i], nil
		before := w.buffer.len()
		if panicked := w.emitRows(vals[i]); panicked != nil && w.err == nil {
			w.buffer.truncate(before)
			return connector.SetAside(w.ctx, connector.BadRecord{Record: vals[i], EventTime: times[i], Err: panicked})
		}
		return w.err
	})
}

func (w *multiWriter[T]) emitRows(record T) (panicked error) {
	defer badrecord.Recover(&panicked)
	for _, rows := range w.targets {
		rows(record)
	}
	return nil
}
