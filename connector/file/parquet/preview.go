package parquet

import (
	"fmt"

	meta "github.com/parquet-go/parquet-go/format"
)

const (
	// previewReadBytes is how much is read for one page header.
	previewReadBytes = 4 << 10
	// pagePadding and rowPadding bound the bytes of a page, and of each row in
	// it, that do not count against the limit of a row: lengths and levels.
	pagePadding = 64 << 10
	rowPadding  = 16
)

// preview checks all page headers of a row group against the limits, before the
// group takes much memory. That costs a read for each page, so it is left out for
// a group that has only small pages and cannot exceed the total.
type preview struct {
	group   *meta.RowGroup // nil once it has been checked
	columns []*column
	claimed int64 // the decompressed size of the columns according to the footer
	refusal error // names its own column, which need not be the one being read
}

func newPreview(g *meta.RowGroup, columns []*column) preview {
	p := preview{group: g, columns: columns}
	for _, c := range columns {
		p.claimed += min(max(0, g.Columns[c.node.index].MetaData.TotalUncompressedSize), 1<<40)
	}
	return p
}

// beforeAllocating runs the preview if it is due with a buffer of n more bytes.
func (p *preview) beforeAllocating(in *input, n int) error {
	largePage := int64(n) > in.pageLimit/32
	manyPages := in.held > in.pageLimit/4 && in.checkTotal(p.claimed) != nil
	if p.group != nil && (largePage || manyPages) {
		p.refusal, p.group = p.check(in), nil
	}
	return p.refusal
}

func (p *preview) check(in *input) error {
	var buffers, values int64
	for _, c := range p.columns {
		size, err := measureChunk(in, c, p.group)
		buffers += size.dictionary + size.stored + size.decompressed
		if err == nil {
			err = in.checkTotal(buffers)
		}
		values += size.values
		if err == nil && !c.skipped {
			err = in.checkMean(values, p.group.NumRows)
		}
		if err != nil {
			return c.node.wrap(err)
		}
	}
	return nil
}

// chunkSize is what the page headers say about a column chunk, in bytes.
type chunkSize struct {
	dictionary           int64
	stored, decompressed int64 // the largest page
	values               int64 // the least that the rows take together
}

func measureChunk(in *input, c *column, g *meta.RowGroup) (size chunkSize, err error) {
	chunk := &g.Columns[c.node.index]
	p := pages{input: &input{file: in.file, size: in.size, readBytes: previewReadBytes, pageLimit: in.pageLimit}}
	if err := p.start(chunk); err != nil {
		return size, err
	}
	for left := chunk.MetaData.NumValues; left > 0 && p.remaining() > 0; {
		h, err := p.header()
		if err != nil {
			return size, err
		}
		if err := c.checkValues(h, g.NumRows); err != nil {
			return size, err
		}
		p.skip(int(h.CompressedPageSize))
		bytes, count := int64(h.UncompressedPageSize), entries(h)
		size.stored = max(size.stored, int64(h.CompressedPageSize))
		if h.Type == meta.DictionaryPage {
			size.dictionary = bytes
			if c.node.width == 0 {
				size.dictionary += min(4*count, bytes)
			}
			bytes /= max(count, 1) // the rows need not use all of its values
		} else {
			left -= count
			if p.codec != meta.Uncompressed {
				size.decompressed = max(size.decompressed, bytes)
			}
		}
		if !c.skipped && count > 0 {
			size.values += max(0, bytes-pagePadding-rowPadding*count)
		}
	}
	return size, nil
}

// entries returns the number of values and nulls in a page.
func entries(h *meta.PageHeader) int64 {
	return int64(max(0, h.DictionaryPageHeader.V.NumValues, h.DataPageHeader.V.NumValues, h.DataPageHeaderV2.V.NumValues))
}

// checkValues refuses a page whose header shows that a row is too large.
func (c *column) checkValues(h *meta.PageHeader, groupRows int64) error {
	rows := entries(h)
	if c.skipped || rows == 0 {
		return nil
	}
	if h.Type != meta.DictionaryPage {
		rows = min(rows, groupRows)
	}
	return c.pages.checkMean(int64(h.UncompressedPageSize)-pagePadding-rowPadding*rows, rows)
}

// checkMean rejects oversized input by the sizes that the file declares, before its pages are loaded. The mean does not
// reveal a single large row, a row that grows when it is decoded, a long decimal or wrong sizes in the footer. The
// reader detects these only after it has loaded the row's pages and allocated up to RowBytes. That takes less than 200
// MB with ten columns and the usual pages of 1 MiB, but can reach the limit for all column buffers.
func (in *input) checkMean(bytes, rows int64) error {
	if mean := bytes / rows; mean > in.rowLimit {
		return overLimit(fmt.Sprintf("a row of at least %d bytes", mean), in.rowLimit, "RowBytes")
	}
	return nil
}
