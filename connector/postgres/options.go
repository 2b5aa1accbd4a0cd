package postgres

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/connector/postgres/internal/client"
	"github.com/weirstream/weir/connector/postgres/internal/column"
	"github.com/weirstream/weir/connector/writeahead"
	"github.com/weirstream/weir/internal/gotype/erased"
)

const (
	defaultMarkerTable = "weir_markers"
	defaultBatchSize   = 1000
	defaultBatchDelay  = time.Second
)

// mode is the name of the constructor of a source, a sink or a target.
type mode string

const (
	writeAheadMode   mode = "postgres.Sink"
	upsertMode       mode = "postgres.UpsertSink"
	twoPhaseMode     mode = "postgres.TwoPhaseSink"
	multiMode        mode = "postgres.MultiSink"
	tableMode        mode = "postgres.TableSink"
	insertTargetMode mode = "postgres.InsertInto"
	upsertTargetMode mode = "postgres.UpsertInto"
	sourceMode       mode = "postgres.Open"
)

// Option is an option of a source, a sink or a [Target]. An invalid option, or an option that does not apply,
// ends the job at its start.
type Option func(*config)

type config struct {
	client.Dialer
	mode            mode
	table           catalog.TableName
	fields          *column.RecordType
	key             []string
	ignoreConflicts bool
	// deletes reports whether the record at a pointer is a deletion. It may be nil.
	deletes func(record erased.Ref) bool
	// upsertType is the record type of a TableSink, whose fields describe only the value.
	upsertType reflect.Type
	// targets holds the tables of a MultiSink, which has no table and no fields itself.
	targets     []*config
	markerTable catalog.TableName
	// deadLetterTable is nil if a bad record ends the job.
	deadLetterTable *catalog.TableName
	batchSize       int
	batchDelay      time.Duration
	logOptions      []writeahead.Option
	err             error
	// dateChanges counts the warnings of reportChangedDates.
	dateChanges atomic.Int64
}

func newConfig(m mode, record reflect.Type, table string, opts []Option) *config {
	c := &config{mode: m, markerTable: catalog.TableName{Name: defaultMarkerTable}, batchSize: defaultBatchSize, batchDelay: defaultBatchDelay}
	c.table = c.parseTable(table)
	var err error
	if c.fields, err = column.NewRecordType(record); err != nil {
		c.invalid("%w", err)
	}
	for _, o := range opts {
		o(c)
	}
	return c
}

// tables returns the configuration of each table, in the order of writing.
func (c *config) tables() []*config {
	if c.mode == multiMode {
		return c.targets
	}
	return []*config{c}
}

func (c *config) tableNames() (names []string) {
	for _, t := range c.tables() {
		names = append(names, t.table.String())
	}
	return names
}

func (c *config) upserts() bool {
	return c.mode == upsertMode || c.mode == upsertTargetMode || c.mode == tableMode
}

// copies reports whether the table is written with COPY.
func (c *config) copies() bool { return !c.upserts() && !c.ignoreConflicts }

func (c *config) invalid(format string, args ...any) {
	c.err = errors.Join(c.err, connector.Fatal(fmt.Errorf("%s: %w", c.mode, fmt.Errorf(format, args...))))
}

func (c *config) parseTable(text string) catalog.TableName {
	name, err := catalog.ParseTableName(text)
	if err != nil {
		c.invalid("%w", err)
	}
	return name
}

// only records an error unless the sink has one of the modes.
func (c *config) only(option string, modes ...mode) {
	if !slices.Contains(modes, c.mode) {
		c.invalid("the option postgres.%s does not apply here, only to %v; move or remove it", option, modes)
	}
}

// sinkOption returns an option that applies to every sink, but not to a target.
func sinkOption(name string, apply Option) Option {
	return func(c *config) {
		c.only(name, writeAheadMode, upsertMode, twoPhaseMode, multiMode, tableMode)
		apply(c)
	}
}

// connectionOption returns an option that applies to the source and to every sink.
func connectionOption(name string, apply Option) Option {
	return func(c *config) {
		c.only(name, writeAheadMode, upsertMode, twoPhaseMode, multiMode, tableMode, sourceMode)
		apply(c)
	}
}

// URL sets the connection string, as a URL (postgres://user:password@host/database) or as keywords
// and values (host=db user=me). As in libpq, the PG* environment variables and the password file
// supply what the string omits.
//
// Without this option, or if dsn is empty, the connector uses the key postgres.url or postgres.url-file of
// the job's configuration. If both are set, the option overrides the configuration file and the
// environment, and the command line overrides the option.
func URL(dsn string) Option {
	return connectionOption("URL", func(c *config) {
		if dsn != "" {
			c.URL = func() string { return dsn }
		}
	})
}

// Password makes a connector call fn for the password of each new connection, for short-lived tokens such
// as those of IAM authentication. The result replaces the password of the connection string. Subtasks
// call fn concurrently, and ctx ends after the connect_timeout (10 seconds by default). The job reports
// an error of fn and tries again, unless the error wraps [connector.ErrFatal].
func Password(fn func(ctx context.Context) (string, error)) Option {
	return connectionOption("Password", func(c *config) {
		c.Password = fn
		if fn == nil {
			c.invalid("the function of postgres.Password is nil")
		}
	})
}

// IgnoreJobConfig makes a connector ignore the keys postgres.url and postgres.url-file, even on the command
// line. Use it with [URL] for a second database.
func IgnoreJobConfig() Option {
	return connectionOption("IgnoreJobConfig", func(c *config) { c.IgnoreJobConfig = true })
}

// Key names the columns that identify a record in errors and dead letters. For [UpsertSink], [TableSink] and
// [UpsertInto], they also select the row to update or delete, and must have a unique index.
// The default is the primary key.
func Key(columns ...string) Option {
	columns = slices.Clone(columns)
	return func(c *config) {
		c.only("Key", writeAheadMode, upsertMode, twoPhaseMode, insertTargetMode, upsertTargetMode, tableMode)
		c.key = columns
		if len(columns) == 0 {
			c.invalid("postgres.Key needs at least one column")
		}
	}
}

// DeleteWhen makes [UpsertSink] or [UpsertInto] delete the row with a record's [Key] if fn returns true
// for the record. Only the fields of the key are then read, and a key without a row is no error. T must
// be the type of the table's records. The sink's role needs the privilege DELETE.
func DeleteWhen[T any](fn func(record T) bool) Option {
	return func(c *config) {
		c.only("DeleteWhen", upsertMode, upsertTargetMode)
		switch t := reflect.TypeFor[T](); {
		case fn == nil:
			c.invalid("the function of postgres.DeleteWhen is nil")
		case c.fields != nil && c.fields.Type != t:
			c.invalid("the function of postgres.DeleteWhen takes %v, but the records have the type %v", t, c.fields.Type)
		}
		c.deletes = func(record erased.Ref) bool { return fn(*erased.As[T](record)) }
	}
}

// IgnoreConflicts makes [Sink], [TwoPhaseSink] or [InsertInto] omit a row that conflicts with another row
// in a unique index or an exclusion constraint, as ON CONFLICT DO NOTHING does. Use it to write rows again
// after --rewind. It also applies to rows that are already in the write-ahead log. The job counts the
// omitted rows in conflictsIgnored. The sink uses INSERT instead of COPY, which is slower.
func IgnoreConflicts() Option {
	return func(c *config) {
		c.only("IgnoreConflicts", writeAheadMode, twoPhaseMode, insertTargetMode)
		c.ignoreConflicts = true
	}
}

// DeadLetterTable stores each record that cannot be encoded, or whose row the server rejects, in a
// table instead of ending the job. The dead letter is part of the transaction of the other rows, so
// it has the sink's delivery guarantee. The sink creates the table if it does not exist. A name
// without a schema is in the schema of the sink's table. The key bad-records.ID.table sets or overrides
// this option.
func DeadLetterTable(name string) Option {
	return sinkOption("DeadLetterTable", func(c *config) { c.deadLetterTable = new(c.parseTable(name)) })
}

// MarkerTable names the table in which [Sink] and [TwoPhaseSink] record what they have committed.
// Behind a connection pooler, [UpsertSink] records the newest attempt of the job there.
// The default is weir_markers. The sink creates the table if it does not exist, and any number of
// jobs can share it. A name without a schema is in the schema of the sink's table.
func MarkerTable(name string) Option {
	return sinkOption("MarkerTable", func(c *config) {
		c.markerTable = c.parseTable(name)
	})
}

// BatchSize sets the number of records at which a subtask of [UpsertSink] writes its batch. The
// default is 1000. A batch is also written when it reaches 4 MiB.
func BatchSize(records int) Option {
	return func(c *config) {
		c.only("BatchSize", upsertMode)
		c.batchSize = records
		if records < 1 {
			c.invalid("postgres.BatchSize is %d and must be at least 1", records)
		}
	}
}

// BatchDelay sets how long a subtask of [UpsertSink] holds a record before it writes a batch that
// is not full. The default is one second.
func BatchDelay(d time.Duration) Option {
	return func(c *config) {
		c.only("BatchDelay", upsertMode)
		c.batchDelay = d
		if d <= 0 {
			c.invalid("postgres.BatchDelay is %v and must be positive", d)
		}
	}
}

// LogOptions configures the write-ahead log of [Sink], [MultiSink] and [TableSink], for example with
// [writeahead.MaxBacklog]. [writeahead.DeadLetter] has no effect, and the job warns of it; use [DeadLetterTable].
func LogOptions(opts ...writeahead.Option) Option {
	return func(c *config) {
		c.only("LogOptions", writeAheadMode, multiMode, tableMode)
		c.logOptions = append(c.logOptions, opts...)
	}
}
