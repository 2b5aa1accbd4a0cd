package logical

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/connector/postgres/internal/client"
	"github.com/weirstream/weir/connector/postgres/internal/column"
	tables "github.com/weirstream/weir/table"
)

// Record is a *table.Edit with the index of its table. It never leaves the stage of the source.
type Record struct {
	Table int
	Edit  any
}

// Table is one call of postgres.Table.
type Table struct {
	index int
	name  catalog.TableName
	// key and value are the fields of the table's table.Edit.
	key, value reflect.StructField
	fields     *column.RecordType
	newEdits   func() editAllocator
	// lossy is true if a stored row may lack a part of the row that was read.
	lossy bool
}

// Source implements connector.Source.
type Source struct {
	*client.Dialer
	// err holds the mistakes in the options and in the declarations of tables.
	err    error
	Tables []*Table
	// Patience is how long a connection may be silent before it counts as lost.
	Patience time.Duration
	// SlotPatience is how long a job without state watches a slot for signs of another job before it replaces it.
	SlotPatience time.Duration
	// claimed is true once an attempt in this process has claimed the slot.
	claimed atomic.Bool
	// RangeBytes is the size of the part of a table that one split reads.
	RangeBytes int64
	// WholeChanges and wholeBytes bound a transaction that no checkpoint divides.
	WholeChanges, wholeBytes int
	// CatalogPeriod is the time between two checks for changes that the log omits. A check also fails when
	// the server shuts down, which ends the stream for which the server would wait under back-pressure.
	CatalogPeriod time.Duration
	// ReloadPause is the least time between the end of a table's reload and the start of the next.
	ReloadPause time.Duration
}

// NewSource returns a source without tables. An error in its options ends the job at its start.
func NewSource(dialer *client.Dialer, optionErr error) *Source {
	return &Source{
		Dialer: dialer, err: optionErr, Patience: 45 * time.Second, SlotPatience: 30 * time.Second,
		RangeBytes: 16 << 20, WholeChanges: 100_000, wholeBytes: 32 << 20, CatalogPeriod: 3 * time.Second, ReloadPause: 10 * time.Second,
	}
}

func (s *Source) invalid(err error) {
	s.err = errors.Join(s.err, client.Fatalf("postgres.Open: %w", err))
}

// AddTable declares a table, and returns the value of Record.Table for its edits.
func AddTable[K comparable, V any](s *Source, name string) (index int) {
	t := &Table{index: len(s.Tables), newEdits: func() editAllocator { return new(editSlab[K, V]) }}
	edit := reflect.TypeFor[tables.Edit[K, V]]()
	t.key, _ = edit.FieldByName("Key")
	t.value, _ = edit.FieldByName("Value")
	t.lossy = mayLoseFields(t.value.Type)
	var err error
	if t.name, err = catalog.ParseTableName(name); err != nil {
		s.invalid(err)
	}
	if t.value.Type == reflect.TypeFor[struct{}]() {
		t.fields = &column.RecordType{Type: t.value.Type}
	} else if t.fields, err = column.NewRecordType(t.value.Type); err != nil {
		s.invalid(fmt.Errorf("table %s: %w", t.name, err))
	}
	s.Tables = append(s.Tables, t)
	return t.index
}

// find returns the table with a stored name, or nil if the job does not read it.
func (s *Source) find(name string) *Table {
	if i := slices.IndexFunc(s.Tables, func(t *Table) bool { return t.name.String() == name }); i >= 0 {
		return s.Tables[i]
	}
	return nil
}

// Bounded implements connector.Source.
func (*Source) Bounded() bool { return false }

// MayReload implements connector.Reloader.
func (*Source) MayReload() bool { return true }

// ReassignSplits implements connector.SplitReassigner.
func (*Source) ReassignSplits() bool { return true }

// SplitCodec implements connector.Source.
func (*Source) SplitCodec() codec.Codec[Split] { return stateCodec[Split]{"weir.postgres.split"} }

// EnumeratorCodec implements connector.Source.
func (*Source) EnumeratorCodec() codec.Codec[Unassigned] {
	return stateCodec[Unassigned]{"weir.postgres.unassigned"}
}

// NewEnumerator implements connector.Source.
func (s *Source) NewEnumerator(ctx connector.EnumeratorContext[Split], restored *Unassigned) (connector.Enumerator[Split, Unassigned], error) {
	if s.err != nil {
		return nil, s.err
	}
	if len(s.Tables) == 0 {
		return nil, client.Fatalf("the source has no table; declare one with postgres.Table, or remove the call of postgres.Open")
	}
	e := &enumerator{Source: s, ctx: ctx, reading: map[int]bool{}}
	if restored != nil {
		splits := slices.DeleteFunc(slices.Clone(*restored), func(s Split) bool { return s.Rival })
		e.claim.rival.Store(len(splits) < len(*restored))
		e.takeBack(splits)
	}
	return e, nil
}
