package postgres

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/writeahead"
)

const (
	defaultMarkerTable = "weir_markers"
	defaultBatchSize   = 1000
	defaultBatchDelay  = time.Second
)

// mode is the name of a sink's constructor.
type mode string

const (
	writeAheadMode mode = "postgres.Sink"
	upsertMode     mode = "postgres.UpsertSink"
	twoPhaseMode   mode = "postgres.TwoPhaseSink"
)

// Option is an option of [Sink], [UpsertSink] and [TwoPhaseSink]. An invalid option, or an option
// that does not apply to the sink, ends the job at its start.
type Option func(*config)

type config struct {
	mode   mode
	table  tableName
	fields *recordType
	// url is a function so that printing a sink does not show the password.
	url             func() string
	ignoreJobConfig bool
	key             []string
	markerTable     tableName
	// deadLetterTable is nil if a bad record ends the job.
	deadLetterTable *tableName
	batchSize       int
	batchDelay      time.Duration
	logOptions      []writeahead.Option
	err             error
}

func newConfig(m mode, record reflect.Type, table string, opts []Option) *config {
	c := &config{mode: m, markerTable: tableName{name: defaultMarkerTable}, batchSize: defaultBatchSize, batchDelay: defaultBatchDelay}
	c.table = c.parseTable(table)
	var err error
	if c.fields, err = newRecordType(record); err != nil {
		c.invalid("%w", err)
	}
	for _, o := range opts {
		o(c)
	}
	return c
}

func (c *config) invalid(format string, args ...any) {
	c.err = errors.Join(c.err, connector.Fatal(fmt.Errorf("%s: %w", c.mode, fmt.Errorf(format, args...))))
}

func (c *config) parseTable(text string) tableName {
	name, err := parseTableName(text)
	if err != nil {
		c.invalid("%w", err)
	}
	return name
}

// only records an error unless the sink has one of the modes.
func (c *config) only(option string, modes ...mode) {
	if !slices.Contains(modes, c.mode) {
		c.invalid("the option postgres.%s does not apply to this sink; remove it", option)
	}
}

// URL sets the connection string, as a URL (postgres://user:password@host/database) or as keywords
// and values (host=db user=me). As in libpq, the PG* environment variables and the password file
// supply what the string omits.
//
// Without this option, or if dsn is empty, the sink uses the key postgres.url of the job's
// configuration. If both are set, the option overrides the configuration file and the environment,
// and the command line overrides the option.
func URL(dsn string) Option {
	return func(c *config) {
		if dsn != "" {
			c.url = func() string { return dsn }
		}
	}
}

// IgnoreJobConfig makes a sink ignore the key postgres.url, even on the command line. Use it with
// [URL] for a second database.
func IgnoreJobConfig() Option { return func(c *config) { c.ignoreJobConfig = true } }

// Key names the columns that identify a record in errors and dead letters. For [UpsertSink], they
// also select the row to update, and must have a unique index. The default is the primary key.
func Key(columns ...string) Option {
	columns = slices.Clone(columns)
	return func(c *config) {
		c.key = columns
		if len(columns) == 0 {
			c.invalid("postgres.Key needs at least one column")
		}
	}
}

// DeadLetterTable stores each record that cannot be encoded, or whose row the server rejects, in a
// table instead of ending the job. The dead letter is part of the transaction of the other rows, so
// it has the sink's delivery guarantee. The sink creates the table if it does not exist. A name
// without a schema is in the schema of the sink's table. The key bad-records.ID.table sets or overrides
// this option.
func DeadLetterTable(name string) Option {
	return func(c *config) { c.deadLetterTable = new(c.parseTable(name)) }
}

// MarkerTable names the table in which [Sink] and [TwoPhaseSink] record what they have committed.
// The default is weir_markers. The sink creates the table if it does not exist, and any number of
// jobs can share it. A name without a schema is in the schema of the sink's table.
func MarkerTable(name string) Option {
	return func(c *config) {
		c.only("MarkerTable", writeAheadMode, twoPhaseMode)
		c.markerTable = c.parseTable(name)
	}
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

// LogOptions configures the write-ahead log of [Sink], for example with [writeahead.MaxBacklog].
// [writeahead.DeadLetter] has no effect; use [DeadLetterTable].
func LogOptions(opts ...writeahead.Option) Option {
	return func(c *config) {
		c.only("LogOptions", writeAheadMode)
		c.logOptions = append(c.logOptions, opts...)
	}
}
