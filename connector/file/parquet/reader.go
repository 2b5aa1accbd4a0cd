package parquet

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"reflect"

	meta "github.com/parquet-go/parquet-go/format"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/splitreader"
)

const (
	// batchBytes is the size of the rows at which a batch ends.
	batchBytes = 4 << 20
	// localReadBytes is how much of a column is read at a time from a local file.
	localReadBytes = 32 << 10
)

// group is a row group and the number of its first row in the file.
type group struct {
	*meta.RowGroup
	first int64
}

// reader reads row groups one after the other.
type reader[T any] struct {
	file    file.ReaderAtCloser // nil for a file of no bytes
	part    *file.Part
	groups  []group
	started bool // the columns are positioned in groups[0]
	plan    *plan
	at      int64 // the number of the next row
}

// open finds the row groups that remain to be read, and plans how to read them.
func (r *reader[T]) open(p *file.Part, limits Limits) error {
	footer, err := readFooter(r.file, p.Size, limits.FooterBytes)
	if err != nil {
		return err
	}
	root, err := parseSchema(footer)
	if err != nil {
		return err
	}
	row := int64(0)
	for i := range footer.RowGroups {
		g := &footer.RowGroups[i]
		if g.NumRows < 0 || g.NumRows > math.MaxInt64-row {
			return corrupt("row group %d has %d rows", i, g.NumRows)
		}
		if at := groupOffset(g, p.Size); g.NumRows > 0 && at >= p.From && at < p.To && row+g.NumRows > p.Next {
			r.groups = append(r.groups, group{g, row})
		}
		row += g.NumRows
	}
	if len(r.groups) == 0 {
		return nil
	}
	in := &input{file: r.file, size: p.Size, readBytes: localReadBytes, pageLimit: limits.PageBytes, rowLimit: limits.RowBytes}
	if b, ok := r.file.(interface{ BlockSize() int }); ok { // each read is a request
		in.readBytes = b.BlockSize()
	}
	r.plan = &plan{input: in, partitions: partitionsOf(p.Path), untyped: isAny(reflect.TypeFor[T]())}
	r.plan.row, err = r.plan.value(root, reflect.TypeFor[T](), tag{})
	return err
}

// groupOffset returns the offset of a row group's first page. It decides which
// range the group belongs to, so stored positions depend on it.
func groupOffset(g *meta.RowGroup, size int64) int64 {
	at := size
	for i := range g.Columns {
		m := &g.Columns[i].MetaData
		at = min(at, m.DataPageOffset)
		if m.DictionaryPageOffset > 0 {
			at = min(at, m.DictionaryPageOffset)
		}
	}
	// Some range must have the group, even if its offset is outside the file.
	return max(0, min(at, size-1))
}

func rowPosition(end, _ int64) string { return fmt.Sprintf("row %d", end) }

func (r *reader[T]) Read(into *splitreader.Batch[T], n int) error {
	into.End, into.Position = r.at, rowPosition
	if len(r.groups) == 0 {
		return io.EOF
	}
	err := guard(func() error { return r.read(into, n) })
	err = cmp.Or(r.plan.input.preview.refusal, err)
	into.Vals = into.Vals[:len(into.Ends)] // without a row that failed
	into.End = r.at
	if err == nil && len(r.groups) == 0 {
		return io.EOF
	}
	return err
}

func (r *reader[T]) read(into *splitreader.Batch[T], n int) error {
	g := r.groups[0]
	if !r.started {
		r.started, r.at = true, max(r.at, g.first)
		if err := r.startGroup(g); err != nil {
			return err
		}
	}
	var zero T
	end := g.first + g.NumRows
	for size := int64(0); n > 0 && r.at < end && size < batchBytes; n-- {
		into.Vals = append(into.Vals, zero)
		row := reflect.ValueOf(&into.Vals[len(into.Vals)-1]).Elem()
		if err := r.plan.readRow(row); err != nil {
			return fmt.Errorf("row %d: %w", r.at+1, err)
		}
		size += r.plan.rowBytes
		if err := r.plan.unconverted; err != nil {
			into.Vals = into.Vals[:len(into.Ends)]
			if err := r.part.Undecodable(r.at+1, nil, fmt.Errorf("row %d: %w", r.at+1, err)); err != nil {
				return err
			}
			r.at++
			continue
		}
		r.at++
		into.Times = append(into.Times, connector.NoTimestamp)
		into.Ends = append(into.Ends, r.at)
	}
	if r.at < end {
		return nil
	}
	for _, c := range r.plan.columns {
		if err := c.finish(); err != nil {
			return c.node.wrap(err)
		}
	}
	r.groups, r.started = r.groups[1:], false
	return nil
}

// startGroup positions the columns at the next row. It checks the total of their first
// pages before it decompresses one.
func (r *reader[T]) startGroup(g group) error {
	r.plan.input.preview = newPreview(g.RowGroup, r.plan.columns)
	var total int64
	for _, c := range r.plan.columns {
		size, err := c.start(g.RowGroup)
		total += size
		if err == nil {
			err = r.plan.input.checkTotal(total)
		}
		if err != nil {
			return c.node.wrap(err)
		}
	}
	for _, c := range r.plan.columns {
		if err := c.skipRows(r.at - g.first); err != nil {
			return c.node.wrap(err)
		}
	}
	return nil
}

func (r *reader[T]) Close() error {
	if r.file == nil {
		return nil
	}
	return r.file.Close()
}
