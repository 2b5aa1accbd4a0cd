package postgres

import (
	"reflect"
	"regexp"
	"slices"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/stream"
	tables "github.com/weirstream/weir/table"
	"github.com/weirstream/weir/watermark"
)

// The source creates a slot, reads the tables in ranges of keys, and then reads the log from the slot's
// first position. Each row of a range is at least as new as that position, and each change in the log is
// a whole row. The tables are therefore exact once the log has passed the end of the last range's query.

// Database is a source that reads tables of one database through one replication slot; see [Open].
type Database struct {
	id      string
	source  *source
	records stream.Stream[sourceRecord]
}

// Open adds a source to the job that follows a database of PostgreSQL 14 or later. [Table] declares its
// tables. The options are [URL], [Password] and [IgnoreJobConfig].
//
// At its first start the source checks the server and the tables, and creates a publication and a
// replication slot. If the job takes periodic checkpoints, the slot outlives the job, and the server
// keeps its write-ahead log until the job continues or [DropSlot] is called. Otherwise the slot is
// temporary, and each start reads all rows.
//
// After the initial load, each checkpoint holds whole transactions of all tables, except for a
// transaction of more than 100,000 changes or 32 MiB. If changes may be missing, as after the loss of the
// slot, the job ends with an error that names the remedy.
func Open(j *stream.Job, id string, opts ...Option) *Database {
	s := newSource(opts)
	return &Database{id, s, stream.From(j, id, s, watermark.NoEventTime[sourceRecord]())}
}

// Table returns the rows of a table of the database, which must have a primary key. K is a single value
// for a key of one column, or a struct whose fields match exactly the key's columns. V is a struct whose
// fields match any columns, as for the sinks. A mismatch ends the job at its start.
//
// The operator ID-NAME stores the rows and gets the options, which are those of package table. In NAME,
// an underscore replaces each character that an id cannot have.
func Table[K comparable, V any](db *Database, name string, opts ...stream.Option) tables.Table[K, V] {
	index := addTable[K, V](db.source, name)
	edits := stream.FlatMap(db.records, func(r sourceRecord, emit func(tables.Edit[K, V])) {
		if r.Table == index {
			emit(*r.Edit.(*tables.Edit[K, V]))
		}
	}, stream.Named(name))
	return tables.FromEdits(edits, db.id+"-"+notInID.ReplaceAllString(name, "_"), opts...)
}

var notInID = regexp.MustCompile(`[^\w.-]`)

// sourceRecord is a *table.Edit with the index of its table. It never leaves the stage of the source.
type sourceRecord struct {
	Table int
	Edit  any
}

// sourceTable is one call of Table.
type sourceTable struct {
	index int
	name  tableName
	// key and value are the fields of the table's table.Edit.
	key, value reflect.StructField
	fields     *recordType
	newEdits   func() editAllocator
}

// source implements connector.Source.
type source struct {
	*config
	declared []*sourceTable
	// rangeBytes is the size of the part of a table that one split reads.
	rangeBytes int64
	// wholeChanges and wholeBytes bound a transaction that no checkpoint divides.
	wholeChanges, wholeBytes int
	// catalogPeriod is the time between two checks for changes that the log omits. A check also fails when
	// the server shuts down, which ends the stream for which the server would wait under back-pressure.
	catalogPeriod time.Duration
}

func newSource(opts []Option) *source {
	s := &source{config: &config{mode: sourceMode}, rangeBytes: 16 << 20, wholeChanges: 100_000, wholeBytes: 32 << 20, catalogPeriod: 3 * time.Second}
	for _, o := range opts {
		o(s.config)
	}
	return s
}

func addTable[K comparable, V any](s *source, name string) (index int) {
	t := &sourceTable{index: len(s.declared), name: s.parseTable(name), newEdits: func() editAllocator { return new(editSlab[K, V]) }}
	edit := reflect.TypeFor[tables.Edit[K, V]]()
	t.key, _ = edit.FieldByName("Key")
	t.value, _ = edit.FieldByName("Value")
	var err error
	if t.value.Type == reflect.TypeFor[struct{}]() {
		t.fields = &recordType{typ: t.value.Type}
	} else if t.fields, err = newRecordType(t.value.Type); err != nil {
		s.invalid("table %s: %w", t.name, err)
	}
	s.declared = append(s.declared, t)
	return t.index
}

// find returns the table with a stored name, or nil if the job does not read it.
func (s *source) find(name string) *sourceTable {
	if i := slices.IndexFunc(s.declared, func(t *sourceTable) bool { return t.name.String() == name }); i >= 0 {
		return s.declared[i]
	}
	return nil
}

func (*source) Bounded() bool { return false }

// MayReload implements connector.Reloader.
func (*source) MayReload() bool { return true }

// ReassignSplits implements connector.SplitReassigner.
func (*source) ReassignSplits() bool { return true }

func (*source) SplitCodec() codec.Codec[split] { return stateCodec[split]{"weir.postgres.split"} }

func (*source) EnumeratorCodec() codec.Codec[unassigned] {
	return stateCodec[unassigned]{"weir.postgres.unassigned"}
}

func (s *source) NewEnumerator(ctx connector.EnumeratorContext[split], restored *unassigned) (connector.Enumerator[split, unassigned], error) {
	if s.err != nil {
		return nil, s.err
	}
	if len(s.declared) == 0 {
		return nil, fatalf("the source has no table; declare one with postgres.Table, or remove the call of postgres.Open")
	}
	e := &enumerator{source: s, ctx: ctx, reading: map[int]bool{}}
	if restored != nil {
		e.takeBack(*restored)
	}
	return e, nil
}
