//go:build long

package parquet

import (
	"bytes"
	"encoding/binary"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	goparquet "github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/encoding/thrift"
	meta "github.com/parquet-go/parquet-go/format"

	"github.com/weirstream/weir/connector/file"
)

func marshal(t testing.TB, v any) []byte {
	t.Helper()
	b, err := thrift.Marshal(new(thrift.CompactProtocol), v)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func withFooter(pages, footer []byte) []byte {
	return slices.Concat([]byte("PAR1"), pages, footer, binary.LittleEndian.AppendUint32(nil, uint32(len(footer))), []byte("PAR1"))
}

// withPage replaces the pages of a file that has one column and one row group.
func withPage(t testing.TB, content []byte, codec meta.CompressionCodec, size, count int32, data []byte) []byte {
	t.Helper()
	footer, err := readFooter(bytes.NewReader(content), int64(len(content)), 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	header := meta.PageHeader{UncompressedPageSize: size, CompressedPageSize: int32(len(data))}
	header.DataPageHeader.Valid = true
	header.DataPageHeader.V = meta.DataPageHeader{NumValues: count, DefinitionLevelEncoding: meta.RLE, RepetitionLevelEncoding: meta.RLE}
	page := append(marshal(t, &header), data...)
	m := &footer.RowGroups[0].Columns[0].MetaData
	m.Codec = codec
	m.NumValues = int64(count)
	m.DataPageOffset = 4
	m.DictionaryPageOffset = 0
	m.TotalCompressedSize = int64(len(page))
	return withFooter(page, marshal(t, footer))
}

func refusedCheaply[T any](t *testing.T, limits Limits, content []byte, cause string) {
	t.Helper()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	err := batches(FormatWithLimits[T](limits), "f", content, file.Begin, func([]T) {})
	runtime.ReadMemStats(&after)
	if spent := after.TotalAlloc - before.TotalAlloc; err == nil || !strings.Contains(err.Error(), cause) || spent > 200e6 {
		t.Errorf("%v after %d MiB; want an error with %q", err, spent>>20, cause)
	}
}

func TestLimits(t *testing.T) {
	type text = cell[string]
	short, long := plain(t, "x"), plain(t, strings.Repeat("x", 5000))
	refusedCheaply[text](t, Limits{}, withPage(t, short, meta.Zstd, 600<<20, 1, []byte{0}), "PageBytes")
	refusedCheaply[text](t, Limits{PageBytes: 4000}, long, "PageBytes")
	refusedCheaply[text](t, Limits{RowBytes: 4000}, long, "RowBytes")
	refusedCheaply[text](t, Limits{FooterBytes: 10}, long, "FooterBytes")
	refusedCheaply[text](t, Limits{RowBytes: -1}, long, "negative")

	v := strings.Repeat("x", 1<<20)
	refusedCheaply[any](t, Limits{PageBytes: 1<<20 + 1000}, written(t, []struct{ A, B, C, D, E string }{{v, v, v, v, v}}, 1, goparquet.DataPageStatistics(false)), "total of the columns")

	// Footers with a list of 2^31 schema elements, of two million real ones, and with deep nesting.
	refusedCheaply[text](t, Limits{}, withFooter(nil, []byte{0x29, 0xfc, 0xff, 0xff, 0xff, 0xff, 0x07, 0}), "corrupt")
	refusedCheaply[text](t, Limits{}, withFooter(nil, append(binary.AppendUvarint([]byte{0x29, 0xfc}, 2e6), make([]byte, 2e6+1)...)), "FooterBytes")
	refusedCheaply[text](t, Limits{}, withFooter(nil, bytes.Repeat([]byte{0x1c}, 1e6)), "corrupt")

	// One row with a list of a billion nulls.
	levels := func(runs ...byte) []byte { return append([]byte{byte(len(runs)), 0, 0, 0}, runs...) }
	billion := append(binary.AppendUvarint(nil, 2e9), 1)
	page := append(levels(append([]byte{2, 0}, billion...)...), levels(billion...)...)
	list := fileOf(t, goparquet.List(goparquet.Optional(goparquet.String())), goparquet.NullValue().Level(0, 1, 0))
	list = withPage(t, list, meta.Uncompressed, int32(len(page)), 1e9, page)
	refusedCheaply[cell[[]string]](t, Limits{}, list, "RowBytes")
	refusedCheaply[any](t, Limits{}, list, "RowBytes")
	refusedCheaply[cell[[][60]byte]](t, Limits{}, list, "RowBytes")
}

// claim is a page that has only a header. Decompressing it would report corruption.
func claim(t testing.TB, typ meta.PageType, size, count int32) []byte {
	h := meta.PageHeader{Type: typ, UncompressedPageSize: size, CompressedPageSize: 1}
	h.DataPageHeader.Valid, h.DataPageHeader.V.NumValues = typ == meta.DataPage, count
	h.DictionaryPageHeader.Valid, h.DictionaryPageHeader.V.NumValues = typ == meta.DictionaryPage, count
	return append(marshal(t, &h), 0)
}

// textPage is a page of one string of n bytes.
func textPage(t testing.TB, n int) []byte {
	data, err := goparquet.Zstd.Encode(nil, append(binary.LittleEndian.AppendUint32(nil, uint32(n)), make([]byte, n)...))
	if err != nil {
		t.Fatal(err)
	}
	h := meta.PageHeader{UncompressedPageSize: int32(4 + n), CompressedPageSize: int32(len(data))}
	h.DataPageHeader.Valid, h.DataPageHeader.V.NumValues = true, 1
	return append(marshal(t, &h), data...)
}

// withChunks makes a row group with a column of strings, C0, C1 and so on, for each chunk of pages.
func withChunks(t testing.TB, rows int64, chunks ...[]byte) []byte {
	content := plain(t, "x")
	footer, err := readFooter(bytes.NewReader(content), int64(len(content)), 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	group := &footer.RowGroups[0]
	leaf := footer.Schema[1]
	chunk := group.Columns[0]
	offset := int64(4)
	footer.Schema = footer.Schema[:1]
	group.Columns = nil
	group.NumRows = rows
	footer.Schema[0].NumChildren.V = int32(len(chunks))
	for i, pages := range chunks {
		m := &chunk.MetaData
		leaf.Name = "C" + strconv.Itoa(i)
		m.Codec = meta.Zstd
		m.NumValues = rows
		m.DataPageOffset = offset
		m.DictionaryPageOffset = 0
		m.TotalCompressedSize, m.TotalUncompressedSize = int64(len(pages)), 250<<20
		footer.Schema, group.Columns = append(footer.Schema, leaf), append(group.Columns, chunk)
		offset += int64(len(pages))
	}
	return withFooter(slices.Concat(chunks...), marshal(t, footer))
}

func TestLimitsAreCheckedInPageHeaders(t *testing.T) {
	data := func(size, count int32) []byte { return claim(t, meta.DataPage, size, count) }
	columns := func(n int, pages ...[]byte) [][]byte { return slices.Repeat([][]byte{slices.Concat(pages...)}, n) }
	small := textPage(t, 1)
	refusedCheaply[any](t, Limits{}, withChunks(t, 3, data(250<<20, 3)), "RowBytes")
	refusedCheaply[any](t, Limits{}, withChunks(t, 99, slices.Concat(small, data(250<<20, 1))), "RowBytes")
	refusedCheaply[any](t, Limits{}, withChunks(t, 99, claim(t, meta.DictionaryPage, 250<<20, 2)), "RowBytes")
	refusedCheaply[any](t, Limits{}, withChunks(t, 1, columns(4, data(60<<20, 1))...), "RowBytes")
	refusedCheaply[any](t, Limits{}, withChunks(t, 1, columns(4, claim(t, meta.DictionaryPage, 60<<20, 1))...), "RowBytes")
	refusedCheaply[any](t, Limits{}, withChunks(t, 1000, columns(5, data(250<<20, 1000))...), "total of the columns")
	refusedCheaply[any](t, Limits{}, withChunks(t, 1000, columns(5, small, data(250<<20, 999))...), "total of the columns")
	refusedCheaply[any](t, Limits{}, withChunks(t, 1000, columns(2000, small, textPage(t, 1<<20))...), "total of the columns")

	_, err := rowsOf[any](withChunks(t, 1000, data(250<<20, 1000), data(600<<20, 1000)))
	if err == nil || !strings.HasPrefix(err.Error(), `column "C1": a page of`) {
		t.Error(err)
	}
}

func TestRowsAtTheLimitAreRead(t *testing.T) {
	type row struct {
		Plain      string   `parquet:",plain"`
		Dictionary string   `parquet:",dict"`
		List       []string `parquet:",list"`
		Unused     *cell[string]
	}
	type wanted struct {
		Plain, Dictionary string
		List              []string
		Unused            *struct{}
	}
	v := strings.Repeat("x", 200<<10)
	rows := slices.Repeat([]row{{v, v, make([]string, 12800), &cell[string]{strings.Repeat(v, 4)}}}, 3)
	for _, version := range []int{1, 2} {
		content := written(t, rows, 2, goparquet.DataPageVersion(version), goparquet.Compression(&goparquet.Snappy), goparquet.DataPageStatistics(false))
		n := 0
		err := batches(FormatWithLimits[wanted](Limits{PageBytes: 2 << 20, RowBytes: 600 << 10}), "f", content, file.Begin, func(rows []wanted) { n += len(rows) })
		if err != nil || n != len(rows) {
			t.Errorf("%d rows, %v", n, err)
		}
	}
}

func TestCompressions(t *testing.T) {
	page := append([]byte{200, 0, 0, 0}, strings.Repeat("x", 200)...)
	size, short := int32(len(page)), plain(t, "x")
	for _, codec := range []meta.CompressionCodec{meta.Snappy, meta.Gzip, meta.Brotli, meta.Zstd, meta.Lz4Raw} {
		data, err := goparquet.LookupCompressionCodec(codec).Encode(nil, page)
		if err != nil {
			t.Fatal(err)
		}
		gives(t, withPage(t, short, codec, size, 1, data), string(page[4:]))
		refuses[string](t, withPage(t, short, codec, size-1, 1, data), "decompressed")
		refuses[string](t, withPage(t, short, codec, size+1, 1, data), "decompressed")
		if codec == meta.Lz4Raw {
			gives(t, withPage(t, short, meta.Lz4, size, 1, data), string(page[4:]))
			gives(t, withPage(t, short, meta.Lz4, size, 1, append([]byte{0, 0, 0, byte(size), 0, 0, 0, byte(len(data))}, data...)), string(page[4:]))
		}
	}
	refuses[string](t, withPage(t, short, meta.LZO, size, 1, page), "LZO is not supported")
}

func TestBatchesAreBoundedByBytes(t *testing.T) {
	type row struct {
		V string `parquet:",dict"`
	}
	content := written(t, slices.Repeat([]row{{strings.Repeat("x", 1<<20)}}, 20), 20)
	most, all := 0, 0
	err := batches(Format[row](), "f", content, file.Begin, func(rows []row) { most, all = max(most, len(rows)), all+len(rows) })
	if err != nil || most > 4 || all != 20 {
		t.Errorf("%d rows, up to %d in a batch, %v", all, most, err)
	}
}

// FuzzPage decodes anything as a page of each type and encoding. Checksums keep FuzzFile out of pages.
func FuzzPage(f *testing.F) {
	for encoding := range uint8(10) {
		for physical := range uint8(8) {
			f.Add(encoding, physical, []byte{0x80, 1, 4, 3, 2, 1, 2, 0, 0, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10})
		}
	}
	f.Fuzz(func(t *testing.T, encoding, physical uint8, data []byte) {
		var element meta.SchemaElement
		element.Type.V, element.TypeLength.V = meta.Type(physical%8), 3
		var n node
		n.setPhysical(&element)
		d := dictionary{data: data}
		if d.index(&input{pageLimit: 1 << 30}, &n, data, 2) != nil {
			d.count = 0
		}
		decoder, err := newValues(&n, meta.Encoding(encoding), data, &d)
		for i := 0; i < 1000 && err == nil; i++ {
			var v []byte
			if v, err = decoder.next(); err == nil && n.width > 0 && len(v) != n.width {
				t.Fatalf("a value of %d bytes in a column of width %d", len(v), n.width)
			}
		}
	})
}
