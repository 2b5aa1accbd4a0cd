package liveread

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/ordered"
)

// Range is a table.Range without its type. A key is nil if it is not set.
type Range struct {
	From, To, Prefix, After any
	PrefixFields            int
	Descending              bool
	Limit                   int
}

// NewRange takes the keys as pointers, which may be nil.
func NewRange(from, to, prefix, after any, prefixFields int, descending bool, limit int) Range {
	key := func(pointer any) any {
		if p := reflect.ValueOf(pointer); !p.IsNil() {
			return p.Elem().Interface()
		}
		return nil
	}
	return Range{key(from), key(to), key(prefix), key(after), prefixFields, descending, limit}
}

// Selection is a Range with encoded keys.
type Selection struct {
	ordered.Bounds
	Descending bool
	// Limit is 0 for all rows.
	Limit int
}

// Continue excludes the keys up to and including a sortable key, in the direction of the selection.
func (s *Selection) Continue(key []byte) {
	if s.Descending {
		s.Before(key)
	} else {
		s.After(key)
	}
}

// Row is a row of a served table, or a change of one. Old and Value are nil if the row is absent.
type Row struct{ Key, Old, Value any }

// Keys returns the encoding of the keys of a served table, or nil if t is another operator.
func (t *Target) Keys() *keygroup.Sortable { return t.sortable }

// Serve declares, while the job is built, that t is a served table.
func (t *Target) Serve() { t.sortable, _ = keygroup.NewSortable(t.keyType) } // NewTarget has checked the type.

// Select encodes a range. A nil target is that of a job that is not built yet.
func (t *Target) Select(r Range) (Selection, error) {
	s := Selection{Descending: r.Descending, Limit: r.Limit}
	switch {
	case r.Limit < 0:
		return s, fmt.Errorf("the limit of the range is %d; set it to a positive number, or to 0 for all rows", r.Limit)
	case (r.Prefix == nil) != (r.PrefixFields == 0):
		return s, errors.New("the range has only one of Prefix and PrefixFields; set both or neither")
	case t == nil:
		return s, errNotRunning
	}
	if r.Prefix != nil {
		prefix, err := t.sortable.Prefix(r.Prefix, r.PrefixFields)
		if err != nil {
			return s, err
		}
		s.Within(prefix)
	}
	if r.From != nil {
		s.From(t.sortable.Of(r.From))
	}
	if r.To != nil {
		s.Before(t.sortable.Of(r.To))
	}
	if r.After != nil {
		s.Continue(t.sortable.Of(r.After))
	}
	return s, nil
}

// ScanRange is Select and Scan for a caller in Go, who owns the rows and their memory from then on.
func (t *Target) ScanRange(ctx context.Context, r Range) ([]Row, error) {
	s, err := t.Select(r)
	if err != nil {
		return nil, err
	}
	var c Claim
	defer c.Release()
	return t.Scan(ctx, &c, s)
}

// Scan returns rows of one state of a served table. It charges their memory to c.
func (t *Target) Scan(ctx context.Context, c *Claim, s Selection) ([]Row, error) {
	return t.collect(ctx, c, func(into *collector) error {
		table, p, err := t.published()
		if err != nil {
			return err
		}
		defer p.release()
		return table.scan(ctx, p, s, into)
	})
}

// Current is Router.Current, but takes the row of a served table from its published state.
func (t *Target) Current(ctx context.Context, c *Claim, items []Item) ([]any, error) {
	if t.sortable == nil {
		return t.Router.Current(ctx, c, items)
	}
	key := t.sortable.Of(items[0].Key)
	rows, err := t.collect(ctx, c, func(into *collector) error {
		table, p, err := t.published()
		if err != nil {
			return err
		}
		defer p.release()
		s := table.stage
		v := p.tables[table.index][keygroup.Subtask(keygroup.Group(items[0].Hash, s.MaxParallelism), s.Parallelism, s.MaxParallelism)]
		into.field, into.omitsKeys = v.field, true
		return v.Get(key, func(value []byte) { into.add(change{value: nonNil(value)}) })
	})
	if len(rows) == 0 {
		return []any{nil}, err
	}
	return []any{rows[0].Value}, nil
}

func nonNil(b []byte) []byte {
	if b == nil {
		return []byte{}
	}
	return b
}

// published returns the table and the state that a read sees now. The caller must release the state.
func (t *Target) published() (*servedTable, *publication, error) {
	if table := t.served.Load(); table != nil && table.epochs.ctx.Err() == nil {
		if p := table.epochs.acquire(); p != nil {
			return table, p, nil
		}
	}
	_, err := t.owner(0)
	return nil, nil, cmp.Or(err, errLoading)
}

// position is the next entry of one subtask in a scan.
type position struct {
	cursor     ordered.Cursor
	key, value []byte
}

// scan merges the rows of the subtasks.
func (t *servedTable) scan(ctx context.Context, p *publication, s Selection, into *collector) (err error) {
	var cursors []ordered.Cursor
	defer func() {
		for _, c := range cursors {
			err = cmp.Or(err, c.Close())
		}
	}()
	var next []position // The first row is last.
	advance := func(c ordered.Cursor) {
		if key, value, ok := c.Next(); ok {
			at, _ := slices.BinarySearchFunc(next, key, func(p position, key []byte) int {
				if s.Descending {
					return bytes.Compare(p.key, key)
				}
				return bytes.Compare(key, p.key)
			})
			next = slices.Insert(next, at, position{c, key, value})
		}
	}
	for _, v := range p.tables[t.index] {
		c, err := v.Walk(s.Bounds, s.Descending)
		if err != nil {
			return err
		}
		cursors, into.field = append(cursors, c), v.field
		advance(c)
	}
	for n := 0; len(next) > 0 && into.err == nil && (s.Limit == 0 || n < s.Limit); n++ {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if t.epochs.ctx.Err() != nil { // The subtasks wait for this read before they close.
			return errNotRunning
		}
		first := next[len(next)-1]
		into.add(change{key: first.key, value: nonNil(first.value)})
		next = next[:len(next)-1]
		advance(first.cursor)
	}
	return nil
}

// rowBytes is what a Row needs beyond its key and its values, in a slice that grows.
const rowBytes = 128

// collector decodes rows while the claim covers them. From then on it only adds up their sizes.
type collector struct {
	answer
	target    *Target
	claim     *Claim
	field     *entry.Field
	omitsKeys bool
	rows      []Row
	piece     [1][]byte
}

// collect calls read until the claim covers the rows that it adds.
func (t *Target) collect(ctx context.Context, c *Claim, read func(*collector) error) ([]Row, error) {
	var into collector
	_, err := c.run(ctx, func() answer {
		into = collector{target: t, claim: c}
		if ctx.Err() != nil {
			return answer{err: context.Cause(ctx)}
		}
		err := read(&into)
		into.err = cmp.Or(err, into.err)
		return into.answer
	})
	if err != nil {
		return nil, err
	}
	return into.rows, nil
}

func (c *collector) add(ch change) {
	defer func() {
		if p := recover(); p != nil {
			c.fail(fmt.Errorf("its codec panicked: %v", p))
		}
	}()
	c.charge(rowBytes + int64(copies*(len(ch.key)+int(c.target.keyType.Size()))) + c.sizeOf(ch.old) + c.sizeOf(ch.value))
	if c.short {
		return
	}
	row := Row{Old: c.decode(ch.old), Value: c.decode(ch.value)}
	if !c.omitsKeys {
		var err error
		row.Key, err = c.target.sortable.Key(ch.key)
		c.fail(err)
	}
	c.rows = append(c.rows, row)
	if c.claim.Extra != nil {
		c.charge(c.claim.Extra(row.Value))
	}
}

func (c *collector) charge(bytes int64) {
	c.bytes += bytes
	if c.short || !c.claim.take(bytes) {
		c.short, c.rows = true, nil
	}
}

func (c *collector) sizeOf(value []byte) int64 {
	if value == nil {
		return 0
	}
	c.piece[0] = value
	// A caller in Go copies the value once more, out of its interface.
	return int64(len(value))*(copies+c.claim.Copies) + int64(c.field.PartBytes(c.piece[:])) + int64(c.field.Result.Size())
}

func (c *collector) decode(value []byte) any {
	if value == nil {
		return nil
	}
	c.piece[0] = value
	v, err := c.field.Decode(c.piece[:])
	c.fail(err)
	return v
}

func (c *collector) fail(err error) {
	if err != nil && c.err == nil {
		c.err = fmt.Errorf("state %q: %w", c.field.Name, printable.Cause(err))
	}
}
