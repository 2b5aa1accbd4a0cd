//go:build long

package hybrid_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/connectortest"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/connector/file"
	"github.com/weirstream/weir/connector/hybrid"
)

func TestAcceptance(t *testing.T) {
	type seq = datagen.Split
	chains := map[string]func() *hybrid.Source[int64]{
		"one": func() *hybrid.Source[int64] { return hybrid.New(numbers(0, 24)) },
		"two": func() *hybrid.Source[int64] { return hybrid.Then(hybrid.New(numbers(0, 9)), slice(9, 24)) },
		"three, one of them empty": func() *hybrid.Source[int64] {
			return hybrid.Then(hybrid.Then(hybrid.New(numbers(0, 14)), numbers(0, 0)), slice(14, 24))
		},
		"three": func() *hybrid.Source[int64] {
			return hybrid.Then(hybrid.Then(hybrid.New(slice(0, 10)), slice(10, 14)), slice(14, 24))
		},
		"handed over": func() *hybrid.Source[int64] {
			return hybrid.ThenAt(hybrid.New(handing{numbers(0, 11), "11"}), hybrid.Switch[int64, seq, datagen.Enumeration]{Source: from})
		},
		"found at the switch": func() *hybrid.Source[int64] {
			s := hybrid.ThenAt(hybrid.New(handing{numbers(0, 7), "7"}), hybrid.Switch[int64, seq, datagen.Enumeration]{
				Position: func(_ context.Context, handed []byte) ([]byte, error) { return append(handed, " of 16"...), nil },
				Source: func(position []byte) (connector.Source[int64, seq, datagen.Enumeration], error) {
					var first, last int64
					_, err := fmt.Sscanf(string(position), "%d of %d", &first, &last)
					return handing{slice(first, last), "16"}, err
				},
			})
			return hybrid.ThenAt(s, hybrid.Switch[int64, seq, datagen.Enumeration]{Source: from})
		},
		"reassigned": func() *hybrid.Source[int64] {
			return hybrid.Then(hybrid.New(reassigned{numbers(0, 9)}), reassigned{slice(9, 24)})
		},
		"one of two reassigned": func() *hybrid.Source[int64] {
			return hybrid.Then(hybrid.New(numbers(0, 12)), reassigned{slice(12, 24)})
		},
	}
	for name, chain := range chains {
		t.Run(name, func(t *testing.T) {
			connectortest.TestSource(t, connectortest.SourceSuite[int64, hybrid.Split, hybrid.Enumeration]{
				New:  func() connector.Source[int64, hybrid.Split, hybrid.Enumeration] { return chain() },
				Want: upTo(24),
				Time: func(v int64) int64 { return v },
			})
		})
	}
}

// A file source, whose readers request one file at a time, runs before and after other sources.
func TestAcceptanceWithFiles(t *testing.T) {
	dir := t.TempDir()
	var want, live []string
	for i, n := range []int{7, 1, 12} {
		var lines []string
		for k := range n {
			lines = append(lines, fmt.Sprint("file ", i, " line ", k))
		}
		want = append(want, lines...)
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprint(i)), []byte(strings.Join(lines, "\n")), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 6 {
		live = append(live, fmt.Sprint("live ", i))
	}
	files := func() *file.Files[string] { return file.Source(dir, file.Lines()) }
	for name, chain := range map[string]func() *hybrid.Source[string]{
		"before": func() *hybrid.Source[string] { return hybrid.Then(hybrid.New(files()), datagen.FromSlice(live)) },
		"behind": func() *hybrid.Source[string] { return hybrid.Then(hybrid.New(datagen.FromSlice(live)), files()) },
	} {
		t.Run(name, func(t *testing.T) {
			connectortest.TestSource(t, connectortest.SourceSuite[string, hybrid.Split, hybrid.Enumeration]{
				New:  func() connector.Source[string, hybrid.Split, hybrid.Enumeration] { return chain() },
				Want: append(slices.Clone(want), live...),
			})
		})
	}
}
