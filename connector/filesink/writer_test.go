package filesink

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/storagetest"
)

func TestRollSize(t *testing.T) {
	out := localOutput(t)
	a := start(t, New(out.to, Lines(), RollSize(1000), RollAge(time.Hour)), 1)
	a.commit(a.barrier(slices.Repeat([]string{"123456789"}, 250)...))
	full := strings.Repeat("123456789\n", 100)
	out.wantFinal(full, full)
	a.commit(a.savepoint())
	out.wantFinal(full, full, full[:500])
}

func folders(o output) (dirs []string) {
	for _, name := range o.names(false) {
		dirs = append(dirs, path.Dir(name))
	}
	return dirs
}

func TestFoldersByFunctionAndTime(t *testing.T) {
	onBothStores(t, func(t *testing.T, newOutput func(testing.TB) output) {
		out := newOutput(t)
		a := start(t, New(out.to, Lines(), FolderByTime("day=2006-01-02/hour=15")).WithFolder(func(s string) string { return s[1:] }), 1)
		hour := time.Hour.Milliseconds()
		check(t, a.writer.Write([]string{"1", "2", "3", "4", "5eu/de", "6"}, []int64{0, hour - 1, hour, -1, 0, 0}))
		a.commit(a.barrier())
		want := []string{"day=1969-12-31/hour=23", "day=1970-01-01/hour=00", "day=1970-01-01/hour=01", "eu/de/day=1970-01-01/hour=00"}
		if got := folders(out); !slices.Equal(got, want) {
			t.Errorf("the folders are %q, want %q", got, want)
		}
		out.wantFinal("4\n", "1\n2\n6\n", "3\n", "5eu/de\n")
		expect.Error(t, a.tryWrite("7"), "needs an event time")
	})
}

func TestUnsafeFoldersAreBadRecords(t *testing.T) {
	out := localOutput(t)
	a := start(t, New(out.to, JSONLines[int]()), 1)
	for _, folder := range []string{"..", "a/../../b", "/a", "a/", "a//b", "_weir", "a/.b", `a\b`, "a\x00", "\xff", strings.Repeat("a", 256)} {
		a.writer.sink = a.writer.sink.WithFolder(func(int) string { return folder })
		if _, ok := errors.AsType[*connector.RecordError](a.tryWrite(1)); !ok {
			t.Errorf("the folder %q was accepted", folder)
		}
	}
	out.wantNothingStaged()
}

func TestMaxOpenFilesClosesLeastRecentlyUsed(t *testing.T) {
	out := localOutput(t)
	a := start(t, New(out.to, Lines(), MaxOpenFiles(2), RollAge(time.Hour)).WithFolder(func(s string) string { return s }), 1)
	a.commit(a.barrier("a", "b", "a", "c", "a"))
	out.wantFinal("b\n")
	a.commit(a.savepoint())
	out.wantFinal("a\na\na\n", "b\n", "c\n")
	if n := a.ctx.Counter("filesClosedEarly"); n != 1 {
		t.Errorf("%d files were closed early", n)
	}
}

func TestBadRecordIsIdentified(t *testing.T) {
	a := start(t, New(localOutput(t).to, Lines()).WithKey(func(s string) string { return s[:2] }), 1)
	err := a.writer.Write([]string{"k1", "k2\n"}, []int64{1, 2})
	bad, ok := errors.AsType[*connector.RecordError](err)
	if !ok || bad.Key != "k2" || bad.EventTime != 2 || !errors.Is(err, errLineBreak) {
		t.Fatalf("got %v", err)
	}
}

func TestDeadLettersAreCommittedOnce(t *testing.T) {
	onBothStores(t, func(t *testing.T, newOutput func(testing.TB) output) {
		out, dead := newOutput(t), localOutput(t)
		sink := New(out.to, Lines(), DeadLetters(dead.to), FolderByTime("2006")).WithKey(func(s string) string { return s[:1] })
		a := start(t, sink, 1)
		year := 366 * 24 * time.Hour.Milliseconds()
		check(t, a.writer.Write([]string{"a", "b\xff", "c", "d", "e", "f\n"}, []int64{1, 2, 3, connector.NoTimestamp, 5, year}))
		restored := a.barrier()
		a.barrier("never committed")
		dead.wantFinal()
		start(t, sink, 2).recover(restored)
		start(t, sink, 3).recover(restored)
		out.wantFinal("a\nc\ne\n")
		dead.wantFinal(fmt.Sprintf(`{"reason":%q,"key":"b","event_time":"1970-01-01T00:00:00.002Z","record":"\"b\\xff\""}
{"reason":%q,"key":"d","event_time":null,"record":"\"d\""}
{"reason":%q,"key":"f","event_time":"1971-01-02T00:00:00.000Z","record":"\"f\\n\""}
`, errInvalidUTF8, errNoEventTime, errLineBreak))
		out.wantNothingStaged()
		dead.wantNothingStaged()
		if a.ctx.Counter(connector.DeadLetteredCounter) != 4 || a.ctx.Counter(connector.SkippedCounter) != 4 {
			t.Error("the dead letters were not counted")
		}
		expect.Error(t, start(t, New(out.to, Lines()), 4).committer.Commit(t.Context(), restored), "no destination for dead letters")
	})
}

func TestFullDisk(t *testing.T) {
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if err != nil {
		t.Skip("the system has no /dev/full")
	}
	out := localOutput(t)
	a := start(t, New(out.to, Lines()), 1)
	check(t, a.tryWrite("a"))
	data := a.writer.files[0].data.stagedData.(*localData)
	check(t, data.file.Close())
	data.file = full
	err = a.tryWrite(strings.Repeat("b", rowBufferSize))
	expect.Error(t, err, out.to.name+" is full", "free some space")
	if errors.Is(err, connector.ErrFatal) {
		t.Errorf("%v prevents a restart", err)
	}
	check(t, a.writer.Close())
	out.wantNothingStaged()
}

func TestUploadsBoundMemory(t *testing.T) {
	out := blobOutput(t)
	a := start(t, New(out.to, Lines()).WithFolder(func(s string) string { return s[:1] }), 1)
	const files = 10
	for i := range 50 {
		check(t, a.tryWrite(fmt.Sprint(i%files)+strings.Repeat("x", 1<<20)))
		if buffered := a.writer.store.(*blobStore).buffers.total; buffered > uploadBudget+files*minPieceBytes {
			t.Fatalf("%d bytes are buffered", buffered)
		}
	}
	a.commit(a.barrier())
	for name, content := range out.files(false) {
		if content != strings.Repeat(name[:1]+strings.Repeat("x", 1<<20)+"\n", 5) {
			t.Errorf("%s is wrong", name)
		}
	}
	if len(folders(out)) != files {
		t.Errorf("the folders are %q", folders(out))
	}
}

// blockFormat is a user's format that is not appendable. It writes the number of records in each
// block, and claims that each record takes 1 MiB.
type blockFormat struct{}

func (blockFormat) Extension() string                            { return ".blocks" }
func (blockFormat) Appendable() bool                             { return false }
func (blockFormat) NewEncoder(w io.Writer) (Encoder[int], error) { return &blockEncoder{w: w}, nil }

type blockEncoder struct {
	w       io.Writer
	records int
}

func (e *blockEncoder) Encode(records []int) (int, error) {
	e.records += len(records)
	return len(records), nil
}

func (e *blockEncoder) Buffered() int64 { return int64(e.records) << 20 }
func (e *blockEncoder) Close() error    { return e.end(".") }
func (e *blockEncoder) Flush() error    { return e.end(",") }

func (e *blockEncoder) end(with string) error {
	_, err := fmt.Fprint(e.w, e.records, with)
	e.records = 0
	return err
}

func TestUserFormatIsFlushedAtTheBudgetAndClosedAtBarriers(t *testing.T) {
	out := localOutput(t)
	a := start(t, New(out.to, blockFormat{}, RollAge(time.Hour)), 1)
	check(t, a.tryWrite(make([]int, 65)...))
	a.commit(a.barrier(1, 2))
	out.wantFinal("65,2.")
}

func TestInvalidArguments(t *testing.T) {
	to := Local(t.TempDir())
	for want, sink := range map[string]*Sink[string]{
		"destination is not set":   New(Destination{}, Lines()),
		"directory is empty":       New(Local(""), Lines()),
		"use filesink.Remote":      New(Local("s3://bucket"), Lines()),
		"Remote is nil":            New(Remote(nil, "s3://bucket"), Lines()),
		"is not a storage URL":     New(Remote(&storagetest.Scheme{}, "dir"), Lines()),
		"serves test://, not gs":   New(Remote(&storagetest.Scheme{}, "gs://bucket"), Lines()),
		"format is nil":            New[string](to, nil),
		"extension \"log\"":        New(to, LinesOf[string](nil, "log")),
		"RollSize is 0":            New(to, Lines(), RollSize(0)),
		"RollAge is -1s":           New(to, Lines(), RollAge(-time.Second)),
		"MaxOpenFiles is 0":        New(to, Lines(), MaxOpenFiles(0)),
		"compression 7":            New(to, Lines(), Compressed(7)),
		"has no element of a time": New(to, Lines(), FolderByTime("yyyy-MM-dd")),
		"has an empty element":     New(to, Lines(), FolderByTime("2006/")),
		"would be mixed":           New(to, Lines(), DeadLetters(to)),
		"must be structs":          New(to, CSV[string]()),
	} {
		_, err := sink.NewCommitter(contextOf(t, "L", 1))
		expect.Error(t, err, want)
		if !errors.Is(err, connector.ErrFatal) {
			t.Errorf("%v is not fatal", err)
		}
	}
}

func TestWriteDoesNotAllocatePerRecord(t *testing.T) {
	type row struct {
		N    int64
		Text string
		At   time.Time
	}
	rows, times := slices.Repeat([]row{{Text: "a,b"}}, 1000), make([]int64, 1000)
	for i := range times {
		times[i] = int64(i%2) * time.Hour.Milliseconds()
	}
	a := start(t, New(localOutput(t).to, CSV[row](KeepFormulas()), FolderByTime("15")).WithFolder(func(row) string { return "x" }), 1)
	if allocations := testing.AllocsPerRun(10, func() { check(t, a.writer.Write(rows, times)) }); allocations > 10 {
		t.Errorf("%v allocations for 1,000 records", allocations)
	}
}

func TestDeadLetterHoldsTheWholeRecord(t *testing.T) {
	type row struct{ Note *string }
	dead := localOutput(t)
	a := start(t, New(localOutput(t).to, CSV[row](KeepFormulas()), DeadLetters(dead.to)), 1)
	a.commit(a.barrier(row{new("a\xff")}))
	if line := dead.files(false)[dead.names(false)[0]]; !strings.Contains(line, `"record":"{Note:&\"a\\xff\"}"`) {
		t.Errorf("got %s", line)
	}
}

func TestDeadLettersInTheOutputMustBeHidden(t *testing.T) {
	for _, at := range []func(string) Destination{Local, func(dir string) Destination { return Remote(&storagetest.Scheme{}, "test://bucket/"+dir) }} {
		for dir, refused := range map[string]bool{"out/": true, "out/rejected": true, "out/a_b/c": true, "out/_rejected": false, "out/a/_b/c": false, "out2": false} {
			if err := New(at("out"), Lines(), DeadLetters(at(dir))).err; (err != nil) != refused {
				t.Errorf("%s: got %v", at(dir), err)
			}
		}
	}
}
