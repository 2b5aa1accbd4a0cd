//go:build long

package file

import (
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestCSVRecordAboveTheHeaderIsUndecodable(t *testing.T) {
	for content, line := range map[string]string{
		"Anna,1\nBob,2\nFullName,count\nCara,3\n":          "(line 1)",
		"\nThe \"list\n\nAnna;1\nFullName;count\nCara;3\n": "(line 4)",
		"\"Anna\nB\",1\nFullName,count\nCara,3\n":          "(line 1)",
		"sep=;\r\nAnna;1;\r\nFullName;count;\r\nCara;3;":   "(line 2)",
	} {
		for _, c := range []*charset{{name: "plain"}, utf16LE} {
			stored := encoded(t, c, content)
			expect.Error(t, fails(t, source(CSV[person](), stored)), line, "above the header")
			want(t, read(t, source(CSV[person](), stored, SkipUndecodable())), person{"Cara", 3})
		}
	}
}

func TestCSVRecordAboveTheHeaderIsReportedByOneRange(t *testing.T) {
	var skipped []string
	note := OnUndecodable(func(u Undecodable) error {
		skipped = append(skipped, string(u.Raw))
		return nil
	})
	got := read(t, source(CSV[person](OneLinePerRecord()), "Anna,1\nBob,2\nFullName,count\nCara,3\nDan,4\n", SplitSize(5), note))
	want(t, got, person{"Cara", 3}, person{"Dan", 4})
	if !slices.Equal(skipped, []string{"Anna,1\n", "Bob,2\n"}) {
		t.Errorf("skipped %q", skipped)
	}
}

func TestCSVTitleCausesNoWarning(t *testing.T) {
	for _, title := range []string{"Guests\n", "Guests,\n,\n", ",1\n", "Exported,today\n", "Anna,1,2\n"} {
		content := title + "FullName,count\nCara,3\n"
		want(t, read(t, source(CSV[person](), content)), person{"Cara", 3})
		if log := warningsOf(t, source(CSV[person](), content)); strings.Contains(log, "WARN") {
			t.Errorf("%q: logged %s", title, log)
		}
	}
	want(t, read(t, source(CSV[person](Comment('#')), "Guests\n#Anna,1\nFullName,count\nCara,3\n")), person{"Cara", 3})
}
