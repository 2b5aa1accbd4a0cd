package file

import (
	"archive/tar"
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// isPlain reports whether content is read without decompression or conversion.
func isPlain(content string) bool {
	c, _, err := charsetOf([]byte(content), nil)
	return err == nil && c == utf8Charset && requireText([]byte(content)) == nil
}

func encoded(t *testing.T, c *charset, text string) string {
	t.Helper()
	if c.encoding == nil {
		return c.mark + text
	}
	raw, err := c.encoding.NewEncoder().String(text)
	if err != nil {
		t.Fatal(err)
	}
	return c.mark + raw
}

func source[T any](f Format[T], content string, opts ...Option) *Files[T] {
	return Source("f", f, append(opts, In(FS(files("f", content))))...)
}

// wantInAllRanges reads content in ranges of many sizes, and resumes after every record.
func wantInAllRanges[T comparable](t *testing.T, f Format[T], content string, records ...T) {
	t.Helper()
	for _, size := range []int64{0, 1, 2, 3, 5, 7, 16} {
		var got []T
		for _, s := range cut(Info{Path: "f", Size: int64(len(content))}, size) {
			got = append(got, readResuming(t, f, s, FS(files("f", content)), 1)...)
		}
		want(t, got, records...)
	}
}

func TestEncodingsInRangesAndAfterRestarts(t *testing.T) {
	// In UTF-16 these characters contain the bytes of LF and CR, also across two code units.
	const odd = "\u0a0d\u0100\u0a41\u0d0a\U0001F600\ufffd"
	for _, c := range []*charset{{name: "plain"}, utf8Charset, utf16LE, utf16BE, utf32LE, utf32BE} {
		for _, eol := range []string{"\n", "\r\n", "\r"} {
			t.Run(c.name+eol, func(t *testing.T) {
				store := func(text string) string { return encoded(t, c, strings.ReplaceAll(text, "\n", eol)) }
				lines := store("a\n\n" + odd + "\nlast")
				wantInAllRanges(t, Lines(blockOf(3)), lines, "a", "", odd, "last")
				wantInAllRanges(t, JSONLines[string](blockOf(3)), store("\"a\"\n\n\""+odd+"\"\n"), "a", odd)
				wantInAllRanges(t, CSV[pair](OneLinePerRecord()), store("Title\nB;A\n1;"+odd+"\n\n\"3\";4"), pair{odd, "1"}, pair{"4", "3"})
				wantInAllRanges(t, CSV[pair](OneLinePerRecord(), NoHeader()), store("1|2\n3|4\n"), pair{"1", "2"}, pair{"3", "4"})
				want(t, read(t, source(Lines(), gzipped(lines))), "a", "", odd, "last")
			})
		}
	}
}

func TestCompressionByContent(t *testing.T) {
	for _, content := range []string{gzipped("one\ntwo\nthree"), zstded("one\ntwo\nthree"), bzipped} {
		wantInAllRanges(t, Lines(), content, "one", "two", "three")
		want(t, read(t, Source("f.gz", Lines(), In(FS(files("f.gz", content))))), "one", "two", "three")
	}
	wantInAllRanges(t, CSV[pair](OneLinePerRecord()), gzipped("A,B\n1,2\n3,4\n"), pair{"1", "2"}, pair{"3", "4"})
	for _, line := range []string{"BZh", "BZh91AY&SY is how bzip2 begins", "PK", "PAR1", "Obj", "Rar!", strings.Repeat(" ", 257) + "ustar"} {
		want(t, read(t, source(Lines(), line+"\n")), line)
	}
}

func TestDetectedCompressionResumesFromASnapshot(t *testing.T) {
	src := source(Lines(), gzipped(numbered(0, 5000)), SplitSize(1000))
	r := start(t, src, 1, nil, nil)
	if err := r.Count(deadline(t), 100); err != nil {
		t.Fatal(err)
	}
	first, snap := r.Values(), r.snapshot(1)
	r.close()
	want(t, append(first, start(t, src, 1, snap, nil).toEnd()...), strings.Fields(numbered(0, 5000))...)
}

func TestPositionsOfEarlierVersions(t *testing.T) {
	from := func(content string, to, next int64) []string {
		s := Split{Info: Info{Path: "f", Size: int64(len(content))}, To: to, Next: next}
		return readResuming(t, Lines(), s, FS(files("f", content)), 1)
	}
	want(t, from(encoded(t, utf16LE, "a\nb\n"), 10, 5), "b") // inside of the LF
	want(t, from(encoded(t, utf16BE, "a\nb\n"), 10, 6), "b")
	want(t, from("a\rb\r", 4, 4))
	packed := gzipped("a\nb\n")
	want(t, from(packed, int64(len(packed)), 2), "a", "b") // counted compressed bytes
	want(t, from(packed, Whole, 2), "b")                   // stored with Compressed(Gzip)
}

func TestArchivesAreRefused(t *testing.T) {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	if err := errors.Join(w.WriteHeader(&tar.Header{Name: "a.log"}), w.Close()); err != nil {
		t.Fatal(err)
	}
	for content, what := range map[string]string{
		archive.String(): "tar archive", gzipped(archive.String()): "tar archive", gzipped(gzipped("a")): "second time",
		"PK\x03\x04\x14": "xlsx", "7z\xbc\xaf\x27\x1c": "7z", "Rar!\x1a\x07\x01": "rar", "\xfd7zXZ\x00": "xz",
		"PAR1\x15\x04": "parquet.Format", "Obj\x01": "avro.Format", "a\x00b\x00c\x00\n\x00": `file.Encoding("utf-16le")`,
	} {
		for _, err := range []error{fails(t, source(Lines(), content, SkipUndecodable())), fails(t, source(CSV[pair](), content))} {
			expect.Error(t, err, what)
			if !errors.Is(err, connector.ErrFatal) {
				t.Errorf("%v: not fatal", err)
			}
		}
	}
	want(t, read(t, source(Lines(), "PK\x03\x04", Compressed(Uncompressed))), "PK\x03\x04")
}

func TestEncoding(t *testing.T) {
	const table, objects = "A,B\nM\xfcller,\x80\nx,y\n", "\"M\xfcller\"\n\"x\"\n"
	expect.Error(t, fails(t, source(CSV[pair](), table)), "column A", "UTF-8", "file.Encoding")
	expect.Error(t, fails(t, source(CSV[pair](), "A,\xc4\n")), "header", "file.Encoding")
	expect.Error(t, fails(t, source(JSONLines[string](), objects)), "UTF-8", "file.Encoding")
	want(t, read(t, source(JSONLines[string](), objects, SkipUndecodable())), "x")
	want(t, read(t, source(Lines(), "M\xfcller\n")), "M\xfcller")

	windows := Encoding("windows-1252")
	want(t, read(t, source(CSV[pair](), table, windows)), pair{"Müller", "€"}, pair{"x", "y"})
	want(t, read(t, source(JSONLines[string](), objects, windows, SplitSize(3))), "Müller", "x")
	want(t, read(t, source(Lines(), "\ufeffü\n", windows)), "ü")
	want(t, read(t, source(CSV[pair](), "A|B\n\x83\x7c|x\n", Encoding("shift_jis"))), pair{"ポ", "x"})
	want(t, read(t, source(Lines(), "a\x00\n\x00b\x00\n\x00", Encoding("utf-16le"))), "a", "b")
	expect.Error(t, fails(t, source(Lines(), "\xff\xfea\x00\x00\xd8\n\x00")), "not valid UTF-16LE")
	expect.Error(t, fails(t, source(Lines(), "\xff\xfea\x00b")), "not valid UTF-16LE")
	expect.Error(t, fails(t, source(Lines(), "", Encoding("klingon"))), "klingon", "not supported")
}

func TestNamesWithBrackets(t *testing.T) {
	storage := In(FS(files("r[1].log", "literal", "r1.log", "one", "r2.log", "two", "d[x]/a.log", "below", "o[.log", "open")))
	for where, line := range map[string]string{"r[1].log": "literal", "r[2].log": "two", "d[x]": "below", "d[x]/*.log": "below", "o[.log": "open"} {
		want(t, read(t, Source(where, Lines(), storage)), line)
	}
	b := newBucket(t, "r[1].log", "literal", "r1.log", "one")
	want(t, read(t, Source("r[1].log", Lines(), b.at(""))), "literal")
}

func TestNamesThatAreNotUTF8(t *testing.T) {
	// A hybrid source stores the ids of splits as JSON.
	want(t, []string{Split{Info: Info{Path: "\xe9"}}.SplitID()}, `"\xe9@0"`)
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "d\xe9"), 0o700); err != nil {
		t.Skip(err)
	}
	for name, content := range map[string]string{"a.log": "a\n", "d\xe9/\xe8.txt": numbered(0, 3000), "d\xe9/\xe9.txt": "z\n", "\xe9.tmp": ""} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want(t, read(t, Source("*.log", Lines(), In(FS(os.DirFS(dir))))), "a")
	src := Source(dir, Lines())
	r := start(t, src, 1, nil, &connectortest.Context{})
	if err := r.Count(deadline(t), 10); err != nil {
		t.Fatal(err)
	}
	first, snap := r.Values(), r.snapshot(1)
	r.close()
	want(t, append(first, start(t, src, 1, snap, nil).toEnd()...), strings.Fields("a\n"+numbered(0, 3000)+"z")...)
}
