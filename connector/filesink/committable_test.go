package filesink

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestVersion1IsRestored(t *testing.T) {
	out := localOutput(t)
	check(t, os.CopyFS(out.to.name, os.DirFS("testdata/v1/out")))
	restored := must(committableCodec{}.Decode(must(os.ReadFile("testdata/v1/committable.json"))))
	ctx := contextOf(t, "moved", 2)
	notes := output{t: t, blobs: ctx.SinkStorage()}
	notes.put("open-files/L-1", string(must(os.ReadFile("testdata/v1/note.json"))))
	startIn(t, openLines(out), ctx).recover([]Committable{restored})
	out.wantFinal("closed\n", "a\nb\n")
	if got := notes.names(false); len(got) != 1 || got[0] != "open-files/moved-2" {
		t.Errorf("the notes are %q", got)
	}
}

func TestVersion2IsRestored(t *testing.T) {
	out := blobOutput(t)
	restored := must(committableCodec{}.Decode(must(os.ReadFile("testdata/v2/committable.json"))))
	out.put(pieceName(restored.file.stagedName(dataSuffix), 2), "a\n")
	start(t, openLines(out), 2).recover([]Committable{restored})
	out.wantFinal("a\n")
}

func TestOnlyFilesWithEscapedNamesNeedVersion2(t *testing.T) {
	for c, want := range map[[2]string]int{
		{"s3://b", "a%20b"}: 1, {"hdfs://b", "a%20b"}: 2, {"hdfs://b", "a#:b"}: 1, {"azblob://b", "a#b"}: 2, {"azblob://b/%25", ""}: 2, {"azblob://b", "a b"}: 1,
	} {
		sink := New(Remote(&renamedScheme{}, c[0]), Lines()).WithFolder(func(string) string { return c[1] })
		if got := start(t, sink, 1).barrier("a")[0].file.Version; got != want {
			t.Errorf("%q: version %d, want %d", c, got, want)
		}
	}
}

func TestLaterVersionIsRefused(t *testing.T) {
	_, err := committableCodec{}.Decode([]byte(`{"version":4}`))
	expect.Newer(t, err, "version 4")
	_, err = parseLineageNote([]byte(`{"version":2}`))
	expect.Newer(t, err, "version 2")
}

func FuzzCommittable(f *testing.F) {
	f.Add(must(os.ReadFile("testdata/v1/committable.json")))
	f.Add([]byte(`{"version":3,"subtask":1,"parallelism":2,"watermark":5,"idle":true}`))
	f.Add([]byte(`{"version":1,"lineage":"..","id":"1-0-0-a","folder":"../x","extension":".a","length":1}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		c, err := committableCodec{}.Decode(data)
		if err != nil {
			return
		}
		if !filepath.IsLocal(c.file.finalName()) || !filepath.IsLocal(c.file.stagedName(dataSuffix)) {
			t.Fatalf("%+v leaves the destination", c.file)
		}
		if again := must(committableCodec{}.Decode(must(committableCodec{}.Append(nil, c)))); again != c {
			t.Fatalf("%+v became %+v", c.file, again.file)
		}
	})
}

func FuzzLineageNote(f *testing.F) {
	f.Add(must(os.ReadFile("testdata/v1/note.json")))
	f.Fuzz(func(t *testing.T, data []byte) {
		if note, err := parseLineageNote(data); err == nil && !filepath.IsLocal(stagingDir(note.Lineage, "out")) {
			t.Fatalf("%+v leaves the destination", note)
		}
	})
}
