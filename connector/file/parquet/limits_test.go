package parquet

import (
	"bytes"
	"encoding/binary"
	"runtime"
	"slices"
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
	m.Codec, m.NumValues, m.DataPageOffset, m.DictionaryPageOffset, m.TotalCompressedSize = codec, int64(count), 4, 0, int64(len(page))
	return withFooter(page, marshal(t, footer))
}

func refusedCheaply[T any](t *testing.T, limits Limits, content []byte, cause string) {
	t.Helper()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	err := batches(FormatWithLimits[T](limits), "f", content, file.Begin, func([]T) {})
	runtime.ReadMemStats(&after)
	if spent := after.TotalAlloc - before.TotalAlloc; err == nil || !strings.Contains(err.Error(), cause) || spent > 190<<20 {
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
	// Five columns that claim large pages. Decompressing the first would report damage.
	claim := withPage(t, short, meta.Zstd, 250<<20, 1, []byte{0})
	footer, err := readFooter(bytes.NewReader(claim), int64(len(claim)), 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	group := &footer.RowGroups[0]
	pages := claim[4 : 4+group.Columns[0].MetaData.TotalCompressedSize]
	footer.Schema[0].NumChildren.V = 5
	for _, name := range []string{"A", "B", "C", "D"} {
		leaf := footer.Schema[1]
		leaf.Name = name
		footer.Schema, group.Columns = append(footer.Schema, leaf), append(group.Columns, group.Columns[0])
	}
	refusedCheaply[any](t, Limits{}, withFooter(pages, marshal(t, footer)), "total of the columns")

	// Footers with a list of 2^31 schema elements, of two million real ones, and with deep nesting.
	refusedCheaply[text](t, Limits{}, withFooter(nil, []byte{0x29, 0xfc, 0xff, 0xff, 0xff, 0xff, 0x07, 0}), "damaged")
	refusedCheaply[text](t, Limits{}, withFooter(nil, append(binary.AppendUvarint([]byte{0x29, 0xfc}, 2e6), make([]byte, 2e6+1)...)), "FooterBytes")
	refusedCheaply[text](t, Limits{}, withFooter(nil, bytes.Repeat([]byte{0x1c}, 1e6)), "damaged")

	// One row with a list of a billion nulls.
	levels := func(runs ...byte) []byte { return append([]byte{byte(len(runs)), 0, 0, 0}, runs...) }
	billion := append(binary.AppendUvarint(nil, 2e9), 1)
	page := append(levels(append([]byte{2, 0}, billion...)...), levels(billion...)...)
	list := fileOf(t, goparquet.List(goparquet.Optional(goparquet.String())), goparquet.NullValue().Level(0, 1, 0))
	refusedCheaply[cell[[]string]](t, Limits{}, withPage(t, list, meta.Uncompressed, int32(len(page)), 1e9, page), "RowBytes")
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
