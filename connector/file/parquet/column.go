package parquet

import (
	"encoding/binary"
	"fmt"
	"math/bits"

	meta "github.com/parquet-go/parquet-go/format"
)

var (
	errLevels     = corrupt("the nulls or lists of the columns do not agree")
	errFewValues  = corrupt("it has fewer values than its row group has rows")
	errManyValues = corrupt("it has more values than its row group has rows")
)

// endOfColumn is the definition level after the last entry.
const endOfColumn = -1

// column reads the entries of a leaf in a row group. An entry is a value, a null
// or an empty list; its definition and repetition levels say which, and where in
// the row it belongs.
//
// These invariants hold until a method returns an error:
//
//   - A column holds one decompressed data page and one dictionary. defs, reps and values point into
//     its buffers, so the next page is read only when pageLeft is 0, and a row copies what it keeps.
//   - If peeked is true, the levels of the next entry are consumed and its value is not. The levels
//     do not exceed those of node.
//   - Exactly the entries with def == node.def have a value. Skipping such an entry consumes the value.
//   - The rows of a group consume all entries of the column, which finish checks.
type column struct {
	node    *node
	pages   pages
	skipped bool // only its levels are used, so its values are no part of a row

	def, rep int // of the next entry, if peeked
	peeked   bool

	groupRows  int64
	chunkLeft  int64 // entries in the pages that follow
	pageLeft   int
	defs, reps runs
	values     values
	page       []byte // buffer for a decompressed page
	dictionary dictionary
}

// start positions the column at the beginning of a group. It returns the decompressed size of
// the first page, which it does not load.
func (c *column) start(g *meta.RowGroup) (int64, error) {
	chunk := &g.Columns[c.node.index]
	if err := c.pages.start(chunk); err != nil {
		return 0, err
	}
	c.chunkLeft = chunk.MetaData.NumValues
	c.pageLeft = 0
	c.peeked = false
	c.dictionary.count = 0
	c.groupRows = g.NumRows
	if c.chunkLeft <= 0 || c.pages.remaining() == 0 {
		return 0, nil
	}
	h, _, err := c.pages.peekHeader()
	if err != nil {
		return 0, err
	}
	// A page above its own limit gets the error of that limit when it is read.
	return min(max(0, int64(h.UncompressedPageSize)), c.pages.pageLimit), nil
}

func (c *column) skipRows(n int64) error {
	for range n {
		if err := c.skip(0); err != nil {
			return err
		}
	}
	return nil
}

// finish checks that the row group's last row has used the last entry.
func (c *column) finish() error {
	if err := c.peek(); err != nil || c.def == endOfColumn {
		return err
	}
	return errManyValues
}

// peek sets def and rep. It invalidates the value that was taken last.
func (c *column) peek() error {
	if c.peeked {
		return nil
	}
	return c.advance()
}

func (c *column) advance() error {
	c.peeked = true
	for c.pageLeft == 0 {
		if c.chunkLeft <= 0 || c.pages.remaining() == 0 {
			c.def, c.rep = endOfColumn, 0
			return nil
		}
		if err := c.readPage(); err != nil {
			return err
		}
	}
	c.pageLeft--
	c.def = 0
	if c.node.def == 0 {
		return nil
	}
	c.def = int(c.defs.next())
	if c.node.rep > 0 {
		c.rep = int(c.reps.next())
	}
	if uint(c.def) > uint(c.node.def) || uint(c.rep) > uint(c.node.rep) {
		return errEncoding
	}
	return nil
}

// take returns the next entry, which must be a value.
func (c *column) take() ([]byte, error) {
	if err := c.peek(); err != nil {
		return nil, err
	}
	if c.def != c.node.def {
		return nil, c.unexpected()
	}
	c.peeked = false
	return c.values.next()
}

// takeAbsent passes the next entry, which must be absent at the level def.
func (c *column) takeAbsent(def int) error {
	if err := c.peek(); err != nil {
		return err
	}
	if c.def == endOfColumn || c.def >= def {
		return c.unexpected()
	}
	c.peeked = false
	return nil
}

func (c *column) unexpected() error {
	if c.def == endOfColumn {
		return errFewValues
	}
	return errLevels
}

// skip passes the next entry and those that continue it at a level above rep.
func (c *column) skip(rep int) error {
	for first := true; ; first = false {
		if err := c.peek(); err != nil || !first && c.rep <= rep {
			return err
		}
		if c.def == endOfColumn {
			return errFewValues
		}
		c.peeked = false
		if c.def == c.node.def {
			if _, err := c.values.next(); err != nil {
				return err
			}
		}
	}
}

func (c *column) readPage() error {
	h, err := c.pages.header()
	if err != nil {
		return err
	}
	if err := c.checkValues(h, c.groupRows); err != nil {
		return err
	}
	data, err := c.pages.content(h)
	switch {
	case err != nil:
		return err
	case h.Type == meta.DictionaryPage && h.DictionaryPageHeader.Valid:
		if e := h.DictionaryPageHeader.V.Encoding; e != meta.Plain && e != plainDictionary {
			return fmt.Errorf("the encoding %s is not supported for dictionaries", e)
		}
		if data, err = c.pages.expand(&c.dictionary.data, data, int(h.UncompressedPageSize)); err != nil {
			return err
		}
		return c.dictionary.index(c.pages.input, c.node, data, int(h.DictionaryPageHeader.V.NumValues))
	case h.Type == meta.DataPage && h.DataPageHeader.Valid:
		return c.startPageV1(&h.DataPageHeader.V, data, int(h.UncompressedPageSize))
	case h.Type == meta.DataPageV2 && h.DataPageHeaderV2.Valid:
		return c.startPageV2(&h.DataPageHeaderV2.V, data, int(h.UncompressedPageSize))
	case h.Type == meta.IndexPage:
		return nil
	}
	return corrupt("a page is of an unknown type")
}

func (c *column) startPageV1(h *meta.DataPageHeader, data []byte, size int) (err error) {
	if c.pages.codec != meta.Uncompressed {
		if data, err = c.pages.expand(&c.page, data, size); err != nil {
			return err
		}
	}
	if c.reps, data, err = cutLevels(data, h.RepetitionLevelEncoding, c.node.rep, h.NumValues); err != nil {
		return err
	}
	if c.defs, data, err = cutLevels(data, h.DefinitionLevelEncoding, c.node.def, h.NumValues); err != nil {
		return err
	}
	return c.startValues(h.Encoding, data, h.NumValues)
}

// cutLevels splits the levels from the beginning of a version 1 page.
func cutLevels(data []byte, encoding meta.Encoding, maxLevel int, count int32) (runs, []byte, error) {
	width := bits.Len(uint(maxLevel))
	switch {
	case maxLevel == 0:
		return runs{}, data, nil
	case encoding == meta.BitPacked:
		if n := (int64(count)*int64(width) + 7) / 8; n >= 0 && n <= int64(len(data)) {
			return runs{width: width, packed: data[:n], left: int64(count), highFirst: true}, data[n:], nil
		}
	case encoding == meta.RLE && len(data) >= 4:
		if n := 4 + int64(binary.LittleEndian.Uint32(data)); n <= int64(len(data)) {
			return runs{width: width, data: data[4:n]}, data[n:], nil
		}
	}
	return runs{}, nil, errEncoding
}

func (c *column) startPageV2(h *meta.DataPageHeaderV2, data []byte, size int) (err error) {
	reps, defs := int(h.RepetitionLevelsByteLength), int(h.DefinitionLevelsByteLength)
	if reps < 0 || defs < 0 || defs > min(len(data), size)-reps {
		return errEncoding
	}
	c.reps = runs{width: bits.Len(uint(c.node.rep)), data: data[:reps]}
	c.defs = runs{width: bits.Len(uint(c.node.def)), data: data[reps : reps+defs]}
	data = data[reps+defs:]
	if c.pages.codec != meta.Uncompressed && (!h.IsCompressed.Valid || h.IsCompressed.V) {
		if data, err = c.pages.expand(&c.page, data, size-reps-defs); err != nil {
			return err
		}
	}
	return c.startValues(h.Encoding, data, h.NumValues)
}

func (c *column) startValues(encoding meta.Encoding, data []byte, count int32) (err error) {
	if count < 0 {
		return errEncoding
	}
	c.pageLeft = int(count)
	c.chunkLeft -= int64(count)
	c.values, err = newValues(c.node, encoding, data, &c.dictionary)
	return err
}
