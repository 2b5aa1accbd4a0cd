//go:build long

package file

import (
	"maps"
	"os"
	"testing"

	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestGoldenFirstTimes(t *testing.T) {
	splits := cut(Info{"in/a", 10, epoch}, 5)
	times := storedTimes{digestOfRange(splits[0]): -1, digestOfRange(splits[1].At(7, 0)): 1_700_000_000_000}
	state, seen := Enumeration{Started: true, Unassigned: splits}, &seenFiles{}
	seen.store(&state, times.note("strategy"))
	data, err := enumerationCodec{}.Append(nil, state)
	expect.NoError(t, err)

	const path = "testdata/enumeration-times.bin"
	if *writeGolden {
		expect.NoError(t, os.WriteFile(path, data, 0o600))
	}
	data, err = os.ReadFile(path)
	expect.NoError(t, err)
	stored, err := enumerationCodec{}.Decode(data)
	expect.NoError(t, err)
	if got := restoreTimes(&stored, "strategy"); !maps.Equal(got, times) || got[digestOfRange(stored.Unassigned[1])] == 0 || len(stored.Seen) > 0 {
		t.Errorf("got the times %v and the files %v, want %v and none", got, stored.Seen, times)
	}
	if got := restoreTimes(&stored, "another strategy"); got != nil {
		t.Errorf("another strategy has the times %v", got)
	}
}
