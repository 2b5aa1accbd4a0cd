// Package parquet reads Parquet files with package file and writes them with package filesink.
package parquet

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/weirstream/weir/connector/file"
)

// Format reads the rows of Parquet files as values of T: a struct, a pointer to
// one, a map with string keys, or any.
//
// A field takes the column that has the name in its parquet tag or else its own
// name, then the name in its json tag, then one of these without regard to case
// and underscores. Columns without a field are not read. A field without a
// column takes its value from a folder such as day=2026-03-01 in the file's
// path. Failing that it keeps its zero value if it is a pointer or has the tag
// option "optional". Any other field without a column fails the job, as does a
// file in which no field matches.
// A map of strings or of any has an entry for each such folder that is no column.
//
// Values are converted by the column's logical type; a null is the zero value.
// A row with a value that does not fit its field is undecodable; see [file.SkipUndecodable].
// A column or variant that does not fit its field fails the job, as does a file
// that is corrupt or exceeds the default [Limits]. docs/reference/file-formats.md lists the
// conversions.
//
// Large files are read in ranges, each with the row groups that begin in it.
// Positions are numbers of rows.
func Format[T any]() file.Format[T] { return FormatWithLimits[T](Limits{}) }

// FormatWithLimits is [Format] with other limits. A negative limit fails the job
// when the first file is opened.
func FormatWithLimits[T any](limits Limits) file.Format[T] {
	// The default of PageBytes is high because pyarrow writes 1,024 values per page, whatever their size.
	return format[T]{Limits{
		PageBytes:   cmp.Or(limits.PageBytes, 256<<20),
		RowBytes:    cmp.Or(limits.RowBytes, 64<<20),
		FooterBytes: cmp.Or(limits.FooterBytes, 64<<20),
	}}
}

// Limits bounds the memory that reading one file takes. Sizes are in bytes, and
// zero stands for the default. A file that exceeds a limit fails the job.
type Limits struct {
	// PageBytes is the size of the largest page or dictionary, decompressed. The
	// pages and dictionaries of all columns that are read may take four times as
	// much together. The default is 256 MiB.
	PageBytes int64
	// RowBytes is the size of the values, lists and maps of the largest row. The
	// default is 64 MiB.
	RowBytes int64
	// FooterBytes is the size of a file's metadata as it is stored. It may take
	// eight times as much when decoded. The default is 64 MiB.
	FooterBytes int64
}

func overLimit(what string, limit int64, option string) error {
	return fmt.Errorf("%s is larger than the limit of %d bytes; raise %s with parquet.FormatWithLimits", what, limit, option)
}

func corrupt(format string, args ...any) error {
	return fmt.Errorf("the file is corrupt: "+format, args...)
}

type format[T any] struct{ limits Limits }

func (format[T]) Splittable() bool { return true }

func (f format[T]) Open(p *file.Part) (file.RecordReader[T], error) {
	if min(f.limits.PageBytes, f.limits.RowBytes, f.limits.FooterBytes) < 0 {
		return nil, fmt.Errorf("parquet.Limits must not be negative: %+v", f.limits)
	}
	if p.Compressed() {
		return nil, errors.New("a Parquet file that is compressed as a whole cannot be read; decompress it, or say file.Compressed(file.Uncompressed)")
	}
	if p.Size == 0 {
		return &reader[T]{}, nil
	}
	content, err := p.ReaderAt()
	if err != nil {
		return nil, err
	}
	r := &reader[T]{file: content, part: p, at: max(p.Next, 0)}
	if err := guard(func() error { return r.open(p, f.limits) }); err != nil {
		return nil, errors.Join(err, content.Close())
	}
	return r, nil
}

// guard turns a panic into an error: libraries panic on some corrupt input.
func guard(fn func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("it cannot be read as Parquet, it is corrupt or of an unknown kind: panic: %v", p)
		}
	}()
	return fn()
}
