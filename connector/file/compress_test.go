package file

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/splitreader"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestF06ConcatenatedAndTruncated(t *testing.T) {
	for _, c := range []struct {
		suffix string
		pack   func(...string) string
	}{{".gz", gzipped}, {".zst", zstded}} {
		t.Run(c.suffix, func(t *testing.T) {
			name := "in/f" + c.suffix
			src := func(content string) *Files[string] {
				return Source(name, Lines(), In(FS(files(name, content))))
			}
			want(t, read(t, src(c.pack("a\n", "b\n"))), "a", "b")
			want(t, read(t, src(c.pack("a", "b\nc"))), "ab", "c")
			want(t, read(t, src(""))) // empty, compressed or not
			want(t, read(t, src(c.pack(""))))

			whole := c.pack(strings.Repeat("some text\n", 1000))
			for cut := 1; cut < len(whole); cut++ {
				err := fails(t, src(whole[:cut]))
				if !errors.Is(err, io.ErrUnexpectedEOF) {
					t.Fatalf("cut to %d of %d bytes: %v", cut, len(whole), err)
				}
				expect.Error(t, err, name, "unexpected end of compressed data")
			}
			expect.Error(t, fails(t, src("this is no compressed text")), name, "compressed data")
		})
	}
}

func TestCompressionByOption(t *testing.T) {
	want(t, read(t, Source("f", Lines(), In(FS(files("f", gzipped("a\n")))), Compressed(Gzip))), "a")
	want(t, read(t, Source("f.gz", Lines(), In(FS(files("f.gz", "a\n"))), Compressed(Uncompressed))), "a")
}

// Two streams, of "one\ntw" and "o\nthree".
const bzipped = "\x42\x5a\x68\x39\x31\x41\x59\x26\x53\x59\x4f\x07\x49\x32\x00\x00\x01\xc1\x80\x00\x10\x02\x01\x84\x80\x20\x00\x21\x80\x0c\x01\x39\xae\xe2\xee\x48\xa7\x0a\x12\x09\xe0\xe9\x26\x40" +
	"\x42\x5a\x68\x39\x31\x41\x59\x26\x53\x59\x2c\x3f\xc4\x04\x00\x00\x02\x41\x80\x00\x10\x02\x40\x94\x00\x20\x00\x22\x18\x68\x30\x09\x60\x83\x0b\xb9\x22\x9c\x28\x48\x16\x1f\xe2\x02\x00"

func TestBzip2(t *testing.T) {
	src := func(content string) *Files[string] {
		return Source("f.log.bz2", Lines(), In(FS(files("f.log.bz2", content))))
	}
	want(t, read(t, src(bzipped)), "one", "two", "three")
	expect.Error(t, fails(t, src(bzipped[:len(bzipped)-5])), "f.log.bz2", "unexpected end of compressed data")
}

// A file that cannot be decompressed must not be read as text.
func TestUnknownCompression(t *testing.T) {
	storage := In(FS(files("logs/a", "a\n", "logs/b.XZ", "\xfd7zXZ\n")))
	err := fails(t, Source("logs", Lines(), storage))
	expect.Error(t, err, "logs/b.XZ", "file.Ignore")
	if !errors.Is(err, connector.ErrFatal) {
		t.Error("the error is not fatal")
	}
	want(t, read(t, Source("logs", Lines(), storage, Ignore("*.XZ"))), "a")
	want(t, read(t, Source("logs", Lines(), storage, Compressed(Uncompressed))), "a", "\xfd7zXZ")
}

// TestCompressedFilesAreNotSplit sets a small split size, which must not apply to compressed files.
func TestCompressedFilesAreNotSplit(t *testing.T) {
	text := strings.Repeat("line\n", 50)
	r := start(t, Source("*", Lines(), In(FS(files("f.gz", gzipped(text), "g", text))), SplitSize(100)), 1, nil, nil)
	r.toEnd()
	var ids []string
	for _, e := range r.Records() {
		if !slices.Contains(ids, e.Split) {
			ids = append(ids, e.Split)
		}
	}
	want(t, ids, "f.gz@0", "g@0", "g@84", "g@167")
}

// FuzzCompressedResume compresses a text as members of any size and resumes from every line.
func FuzzCompressedResume(f *testing.F) {
	f.Add("one\ntwo\n\nthree", uint8(3), uint8(1), true)
	f.Add("\ufeffone\r\ntwo", uint8(5), uint8(2), false)
	f.Fuzz(func(t *testing.T, text string, member, n uint8, gz bool) {
		if len(text) > 200 {
			return
		}
		var members []string
		for m := range slices.Chunk([]byte(text), int(member)+1) {
			members = append(members, string(m))
		}
		name, packed := "f.zst", zstded(members...)
		if gz {
			name, packed = "f.gz", gzipped(members...)
		}
		plain := readResuming(t, Lines(), cut(Info{Path: "f", Size: int64(len(text))}, 0)[0], FS(files("f", text)), 1000)
		got := readResuming(t, Lines(), Split{Info: Info{Path: name, Size: int64(len(packed))}, To: Whole, Next: Begin}, FS(files(name, packed)), int(n)+1)
		if !slices.Equal(got, plain) {
			t.Errorf("%q: %q, want %q", text, got, plain)
		}
	})
}

// FuzzCompressedBytes reads files that are corrupt or not compressed at all.
func FuzzCompressedBytes(f *testing.F) {
	f.Add([]byte(gzipped("a\n", "b\n")), true)
	f.Add([]byte(zstded("a\n", "b\n")), false)
	f.Fuzz(func(t *testing.T, content []byte, gz bool) {
		name := "f.zst"
		if gz {
			name = "f.gz"
		}
		s := Split{Info: Info{Path: name, Size: int64(len(content))}, To: Whole, Next: Begin}
		r, err := Lines(MaxLine(1 << 16)).Open(NewPart(t.Context(), FS(files(name, string(content))), s, BySuffix))
		if err != nil {
			return
		}
		var into splitreader.Batch[string]
		for err == nil {
			into.Vals = into.Vals[:0]
			into.Times = into.Times[:0]
			into.Ends = into.Ends[:0]
			err = r.Read(&into, 100)
		}
		if err := r.Close(); err != nil {
			t.Fatal(err)
		}
	})
}

// TestResumeCompressedAtAShorterFile restores a position beyond the end of the file.
func TestResumeCompressedAtAShorterFile(t *testing.T) {
	packed := gzipped("a\n")
	s := Split{Info: Info{Path: "f.gz", Size: int64(len(packed))}, To: Whole, Next: 10}
	_, err := Lines().Open(NewPart(t.Context(), FS(files("f.gz", packed)), s, BySuffix))
	expect.Error(t, err, fmt.Sprint("file has ", 2, " bytes"), "resume at offset 10")
}
