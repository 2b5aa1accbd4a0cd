package postgres

import (
	"regexp"
	"slices"

	"github.com/weirstream/weir/connector/postgres/internal/logical"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/operator/declare"
	"github.com/weirstream/weir/internal/operator/function"
	"github.com/weirstream/weir/stream"
	tables "github.com/weirstream/weir/table"
	"github.com/weirstream/weir/watermark"
)

// Database is a source that reads tables of one database through one replication slot; see [Open].
type Database struct {
	id      string
	source  *logical.Source
	records stream.Stream[logical.Record]
}

// Open adds a source to the job that follows a database of PostgreSQL 14 or later. [Table] declares its
// tables. The options are [URL], [Password] and [IgnoreJobConfig].
//
// At its first start the source checks the server and the tables, and creates a publication and a
// replication slot. If the job takes periodic checkpoints, the slot outlives the job, and the server
// keeps its write-ahead log until the job continues or [DropSlot] is called. Otherwise the slot is
// temporary, and each start reads all rows. A job without state replaces an existing slot only after it has
// watched the slot for signs of another copy of the job.
//
// After the initial load, each checkpoint holds whole transactions of all tables, except for a
// transaction of more than 100,000 changes or 32 MiB. After a change that the log omits, such as a
// dropped partition, the source reloads the table by itself, with a warning. If the log itself is lost, as
// with the slot, the job ends with an error that names the remedy.
func Open(j *stream.Job, id string, opts ...Option) *Database {
	s := newSource(opts)
	return &Database{id, s, stream.From(j, id, s, watermark.NoEventTime[logical.Record]())}
}

// Table returns the rows of a table of the database, whose key is its primary key or the index of its
// replica identity. K is a single value for a key of one column, or a struct whose fields match exactly the
// key's columns. V is a struct whose fields match any columns, as for the sinks. A mismatch ends the job at
// its start.
//
// The operator ID-NAME stores the rows and gets the options, which are those of package table. In NAME,
// an underscore replaces each character that an id cannot have.
func Table[K comparable, V any](db *Database, name string, opts ...stream.Option) tables.Table[K, V] {
	index := logical.AddTable[K, V](db.source, name)
	selection := db.beginSelection(name)
	selection.Body = function.Select(health.OtherTable, func(r logical.Record, emit func(tables.Edit[K, V])) (bool, error) {
		if r.Table != index {
			return false, nil
		}
		emit(*r.Edit.(*tables.Edit[K, V]))
		return true, nil
	})
	edits := stream.Stream[tables.Edit[K, V]](selection.Add())
	parts := callParts{selection}
	patches := streamOption(db.source.Tables[index].Patches())
	reloadable := streamOption(db.source.Tables[index].Reloadable())
	t := tables.FromEdits(edits, db.id+"-"+notInID.ReplaceAllString(name, "_"), append(slices.Clip(opts), parts.option(), patches, reloadable)...)
	parts.join()
	return t
}

// beginSelection begins the operator that selects the records of one table.
func (db *Database) beginSelection(name string) *declare.Call {
	c := declare.Begin("", "flatmap", nil, declare.Input{Stream: declare.Stream(db.records), Records: erased.Of[logical.Record]()})
	c.Name = name
	return c
}

// callParts collects operators that are added by separate calls, and that the user sees as one.
type callParts []*declare.Call

// option returns the option that adds an operator to p.
func (p *callParts) option() stream.Option {
	return streamOption(declare.Option{Value: declare.Setting(func(c *declare.Call) { *p = append(*p, c) })})
}

func streamOption(o declare.Option) stream.Option {
	_, options := declare.Open(new(stream.Job))
	return options.Wrap(o).(stream.Option)
}

// join makes the operators parts of the call of the last one.
func (p *callParts) join() {
	last := len(*p) - 1
	for _, c := range (*p)[:last] {
		c.Call = (*p)[last].CallID()
	}
}

var notInID = regexp.MustCompile(`[^\w.-]`)

func newSource(opts []Option) *logical.Source {
	c := &config{mode: sourceMode}
	for _, o := range opts {
		o(c)
	}
	return logical.NewSource(&c.Dialer, c.err)
}
