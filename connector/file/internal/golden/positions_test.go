// Package golden resumes every file format from the positions that released versions stored.
package golden

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/fstest"
	"time"

	goparquet "github.com/parquet-go/parquet-go"
	goavro "github.com/twmb/avro"
	"github.com/twmb/avro/ocf"
	"golang.org/x/text/encoding/unicode"

	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/file/avro"
	"github.com/weirstream/weir/connector/file/parquet"
)

var writePositions = flag.String("write-positions", "", "write testdata/`VERSION`-*.json with the positions that this version stores")

// storedPositions is a file and the snapshots that a version took while it read the file.
type storedPositions struct {
	Content   []byte
	Snapshots []storedSnapshot
}

// storedSnapshot is a snapshot of a source, and the records that preceded it.
type storedSnapshot struct {
	Source *connectortest.SourceSnapshot
	Read   []int64
}

type numbered struct {
	N    int64  `csv:"n" json:"n" avro:"n" parquet:"n"`
	Text string `csv:"text" json:"text" avro:"text" parquet:"text"`
}

const goldenRecords = 12

// TestGoldenPositions resumes from the positions that released versions stored. Each record
// must be read exactly once, either before the snapshot or after it, also if the file is uploaded again.
func TestGoldenPositions(t *testing.T) {
	repeat := func(head, row string) []byte {
		content := []byte(head)
		for n := range goldenRecords {
			content = fmt.Appendf(content, row, n)
		}
		return content
	}
	csv, lines := repeat("n,text\n", "%d,x\n"), repeat("", "{\"n\":%d}\n\n")
	checkPositions(t, "plain.csv", file.CSV[numbered](), csv)
	checkPositions(t, "quoted.csv", file.CSV[numbered](), repeat("\ufeffn,text\r\n", "%d,\"a\r\nb\"\r\n\r\n"))
	checkPositions(t, "ranges.csv", file.CSV[numbered](file.OneLinePerRecord()), csv, file.SplitSize(25))
	checkPositions(t, "packed.csv.gz", file.CSV[numbered](), gzipOf(t, csv))
	checkPositions(t, "ranges.jsonl", file.JSONLines[numbered](), append([]byte("\ufeff"), lines...), file.SplitSize(45))
	checkPositions(t, "packed.jsonl.gz", file.JSONLines[numbered](), gzipOf(t, lines))
	checkPositions(t, "utf16.csv", file.CSV[numbered](), utf16Of(t, csv))
	checkPositions(t, "utf16.jsonl", file.JSONLines[numbered](), utf16Of(t, lines), file.SplitSize(45))
	checkPositions(t, "utf16.jsonl.gz", file.JSONLines[numbered](), gzipOf(t, utf16Of(t, lines)))
	checkPositions(t, "latin1.csv", file.CSV[numbered](file.OneLinePerRecord()), repeat("n,text\n", "%d,\xe4\xf6\xfc\n"),
		file.Encoding("latin1"), file.SplitSize(25))
	checkPositions(t, "blocks.avro", avro.Format[numbered](), avroFile(t), file.SplitSize(100))
	checkPositions(t, "groups.parquet", parquet.Format[numbered](), parquetFile(t), file.SplitSize(300))
}

func avroFile(t *testing.T) []byte {
	schema, err := goavro.SchemaFor[numbered]()
	check(t, err)
	var b bytes.Buffer
	w, err := ocf.NewWriter(&b, schema, ocf.WithBlockCount(3))
	check(t, err)
	for n := range int64(goldenRecords) {
		check(t, w.Encode(&numbered{N: n}))
	}
	check(t, w.Close())
	return b.Bytes()
}

func parquetFile(t *testing.T) []byte {
	var b bytes.Buffer
	w := goparquet.NewGenericWriter[numbered](&b, goparquet.MaxRowsPerRowGroup(3))
	for n := range int64(goldenRecords) {
		_, err := w.Write([]numbered{{N: n}})
		check(t, err)
	}
	check(t, w.Close())
	return b.Bytes()
}

func utf16Of(t *testing.T, content []byte) []byte {
	encoded, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().Bytes(content)
	check(t, err)
	return encoded
}

func gzipOf(t *testing.T, content []byte) []byte {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_, err := w.Write(content)
	check(t, err)
	check(t, w.Close())
	return b.Bytes()
}

func checkPositions(t *testing.T, name string, format file.Format[numbered], content []byte, opts ...file.Option) {
	source := func(content []byte, modified int64, more ...file.Option) *file.Files[numbered] {
		fsys := fstest.MapFS{"d/" + name: {Data: content, ModTime: time.Unix(modified, 0).UTC()}}
		return file.Source("d", format, append(slices.Concat(opts, more), file.In(file.FS(fsys)))...)
	}
	if *writePositions != "" {
		data, err := json.Marshal(storedPositions{content, takeSnapshots(t, source(content, 1))})
		check(t, err)
		check(t, os.WriteFile(filepath.Join("testdata", *writePositions+"-"+name+".json"), append(data, '\n'), 0o600))
	}
	paths, err := filepath.Glob(filepath.Join("testdata", "*-"+name+".json"))
	if err != nil || len(paths) == 0 {
		t.Fatalf("no stored positions of %s: %v", name, err)
	}
	for _, path := range paths {
		var stored storedPositions
		data, err := os.ReadFile(path)
		check(t, err)
		check(t, json.Unmarshal(data, &stored))
		for _, snapshot := range stored.Snapshots {
			for _, src := range []*file.Files[numbered]{source(stored.Content, 1), source(stored.Content, 2, file.ResumeChanged(name))} {
				all := slices.Concat(snapshot.Read, resume(t, src, snapshot.Source))
				slices.Sort(all)
				if len(all) != goldenRecords || len(slices.Compact(slices.Clone(all))) != goldenRecords {
					t.Errorf("%s, after %v: the records are %v", path, snapshot.Read, all)
				}
			}
		}
	}
}

// takeSnapshots reads a source and takes a snapshot after every few records.
func takeSnapshots(t *testing.T, src *file.Files[numbered]) (snapshots []storedSnapshot) {
	run, err := connectortest.StartSource(src, 1, nil, nil)
	check(t, err)
	defer func() { check(t, run.Close()) }()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	run.Batch = 1
	for id, n := range []int{1, 5, 6, goldenRecords - 1, goldenRecords} {
		check(t, run.Until(ctx, func() bool { return len(run.Values()) >= n }))
		snapshot, err := run.Snapshot(int64(id + 1))
		check(t, err)
		snapshots = append(snapshots, storedSnapshot{snapshot, numbersOf(run.Values())})
	}
	return snapshots
}

func resume(t *testing.T, src *file.Files[numbered], from *connectortest.SourceSnapshot) []int64 {
	run, err := connectortest.StartSource(src, 2, from, nil)
	check(t, err)
	defer func() { check(t, run.Close()) }()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	check(t, run.Run(ctx))
	return numbersOf(run.Values())
}

func numbersOf(records []numbered) (numbers []int64) {
	for _, r := range records {
		numbers = append(numbers, r.N)
	}
	return numbers
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
