package devbroker

import (
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/internal/testutil/golden"
)

// The release 62153cb wrote the directories. Each has a group's offset, and a committed and an
// aborted transaction.
func TestGoldenDirectory(t *testing.T) {
	for name, end := range map[string]func(*fixture){"stopped": (*fixture).stop, "killed": (*fixture).crash} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, map[string]int{"t": 2})
			dir := golden.Copy(t, filepath.Join("testdata", "v1", name), func() string {
				f.produce("plain", "a", "b")
				var offsets kadm.Offsets
				offsets.AddOffset("plain", 0, 1, -1)
				f.must(kadm.NewClient(f.kafka()).CommitAllOffsets(f.Context(), "group", offsets))
				committed, aborted := f.ending(f.begin("a", "a0", "a1")), f.ending(f.begin("b", "b0", "b1"))
				aborted.Commit = false
				f.must(f.end(committed))
				f.must(f.end(aborted))
				end(f)
				return f.config.Dir
			})
			f.stop()
			f.config.Dir, f.config.Topics = dir, nil
			f.start()
			f.produce("plain", "c")
			f.expect("plain", "a", "b", "c")
			f.expect("t", "a0", "a1")
			fetched, err := kadm.NewClient(f.kafka()).FetchOffsets(f.Context(), "group")
			f.must(err)
			if o, _ := fetched.Lookup("plain", 0); o.At != 1 {
				t.Errorf("the group is at offset %d, want 1", o.At)
			}
		})
	}
}
