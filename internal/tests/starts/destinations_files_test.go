//go:build long

package starts

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/connector/filesink"
	"github.com/weirstream/weir/stream"
)

func TestFiles(t *testing.T) {
	t.Parallel()
	cases := maps.Clone(streamCases)
	cases["one note for each lineage"] = func(f *destinationJob) {
		outdatedBackup(f)
		if notes, _ := filepath.Glob(filepath.Join(f.out, "_weir", "_commits", "out", "*")); len(notes) != 1 {
			f.Errorf("the notes are %q, want one", notes)
		}
	}
	runDestinationCases(t, cases, inProcessBroker, func(f *destinationJob) {
		f.out = f.TempDir()
		f.build = func(j *stream.Job) {
			stream.To(f.source(j), "out", filesink.New[string](filesink.Local(f.out), filesink.Lines()))
		}
		f.read = func() (lines []string) {
			files, _ := filepath.Glob(filepath.Join(f.out, "part-*"))
			for _, name := range files {
				data, err := os.ReadFile(name)
				f.must(err)
				lines = append(lines, strings.Fields(string(data))...)
			}
			return lines
		}
	})
}
