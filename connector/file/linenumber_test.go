//go:build long

package file

import (
	"errors"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testutil/expect"
)

// The records fill several blocks.
func TestErrorNamesTheLine(t *testing.T) {
	const records = 20_000
	table := "Guests\nFullName,count\n\"A\nB\",1\n\n" + strings.Repeat("Anna,12\n", records)
	documents := "\n" + strings.Repeat(`{"count":12}`+"\n", records)
	for _, c := range []*charset{{name: "plain"}, utf8Charset, utf16BE} {
		for _, eol := range []string{"\n", "\r\n", "\r"} {
			store := func(text string) string { return encoded(t, c, strings.ReplaceAll(text, "\n", eol)) }
			expect.Error(t, fails(t, source(CSV[person](), store(table+"Bob,x\n"))), "(line 20006)")
			expect.Error(t, fails(t, source(JSONLines[person](), store(documents+"x\n"))), "(line 20002)")
		}
	}
	long := strings.Repeat("x", 200) + "\n"
	expect.Error(t, fails(t, source(CSV[person](MaxRecord(100)), table+long)), "(line 20006)", "file.MaxRecord")
	expect.Error(t, fails(t, source(JSONLines[person](MaxLine(100)), documents+long)), "(line 20002)", "file.MaxLine")
	expect.Error(t, fails(t, source(Lines(MaxLine(100)), documents+long)), "(line 20002)", "file.MaxLine")

	err := fails(t, source(JSONLines[person](), gzipped(documents+"x\n")))
	if bad, ok := errors.AsType[*UndecodableError](err); !ok || bad.Line != records+2 {
		t.Errorf("got %v", err)
	}
}

func TestLineIsUnknownInALaterRange(t *testing.T) {
	var lines []int64
	note := OnUndecodable(func(u Undecodable) error {
		lines = append(lines, u.Line)
		return nil
	})
	read(t, source(JSONLines[int](), "1\nx\nx\n4\n5\nx\n", SplitSize(6), note))
	want(t, lines, 2, 3, 0)
}
