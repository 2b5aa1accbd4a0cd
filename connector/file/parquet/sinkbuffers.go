package parquet

// This file makes the buffers of a new writer grow with their data. At its first write, a required column reserves a
// whole page of 256 KiB, so one row of 100 columns would take 26 MB that Buffered does not count.
//
// A lower pq.PageBufferSize would also save that memory, but small pages compress badly: a file with 100 columns of
// text grows by a third.

import (
	"slices"

	pq "github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/encoding"
	meta "github.com/parquet-go/parquet-go/format"
)

// releaseBuffers frees the page that each column has reserved. The column remains usable.
func releaseBuffers(columns []*pq.ColumnWriter) error {
	// The library computes a pointer into the first value even of an empty slice. Without memory for that value, the
	// pointer checks of go build -race would crash the job.
	noValues := make([]pq.Value, 0, 1)
	for _, c := range columns {
		if _, err := c.WriteRowValues(noValues); err != nil {
			return err
		}
		if err := c.Close(); err != nil {
			return err
		}
	}
	return nil
}

// withGrowingBuffers returns an equal schema in which the columns that releaseBuffers cannot free reserve no page.
func withGrowingBuffers(s *pq.Schema) *pq.Schema {
	if !slices.ContainsFunc(s.Fields(), keepsPage) {
		return s
	}
	return pq.NewSchema(s.Name(), growingRoot{s, growingFields(s)})
}

// keepsPage reports whether f is or contains a column whose buffer the library only truncates: that of a dictionary,
// or of values of 16 bytes.
func keepsPage(f pq.Field) bool {
	switch {
	case !f.Required():
		return false
	case !f.Leaf():
		return slices.ContainsFunc(f.Fields(), keepsPage)
	}
	const uuidSize = 16
	hasDictionary := f.Encoding() != nil && f.Encoding().Encoding() == meta.RLEDictionary
	return hasDictionary || f.Type().Kind() == pq.FixedLenByteArray && f.Type().Length() == uuidSize
}

func growingFields(group pq.Node) []pq.Field {
	fields := slices.Clone(group.Fields())
	for i, f := range fields {
		switch {
		case !keepsPage(f):
		case f.Leaf():
			fields[i] = growingColumn{f}
		default:
			fields[i] = growingGroup{f, growingFields(f)}
		}
	}
	return fields
}

type growingRoot struct {
	pq.Node
	fields []pq.Field
}

func (r growingRoot) Fields() []pq.Field { return r.fields }

type growingGroup struct {
	pq.Field
	fields []pq.Field
}

func (g growingGroup) Fields() []pq.Field { return g.fields }

type growingColumn struct{ pq.Field }

func (c growingColumn) Type() pq.Type { return growingType{c.Field.Type()} }

// growingType ignores the estimate of the number of values, which only sets the first capacity of a buffer.
type growingType struct{ pq.Type }

func (t growingType) NewColumnBuffer(column, _ int) pq.ColumnBuffer {
	return t.Type.NewColumnBuffer(column, 1) // releaseBuffers explains why one value needs memory.
}

func (t growingType) NewDictionary(column, values int, data encoding.Values) pq.Dictionary {
	return growingDictionary{t.Type.NewDictionary(column, values, data)}
}

// growingDictionary passes growingType on, because the type of a dictionary creates the buffer of its indexes.
type growingDictionary struct{ pq.Dictionary }

func (d growingDictionary) Type() pq.Type { return growingType{d.Dictionary.Type()} }
