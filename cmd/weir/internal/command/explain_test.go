//go:build long

package command

import (
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/savepoint"
)

// sentences returns the explanations of a key, with the date of the epoch left out.
func sentences(t *testing.T, snapshot, key string, flags ...string) string {
	t.Helper()
	r := weir(t, "", append([]string{"inspect", snapshot, "--key", key}, flags...)...)
	r.want(t, exitDone)
	head, _, _ := strings.Cut(r.out, "\n\n")
	return strings.ReplaceAll(head, "1970-01-01T", "") + "\n"
}

const internalDir = "../../../../internal/"

// Most of these snapshots are of earlier releases. A path with * has a snapshot of each backend.
func TestInspectExplainsKeysOfCheckedInSnapshots(t *testing.T) {
	var all strings.Builder
	for _, c := range []struct{ snapshot, key string }{
		{"operator/windows/testdata/golden/windows1", "k"},
		{"operator/windows/testdata/golden/95935b5f/*", "k0"},
		{"operator/windows/testdata/golden/results1/*", "a"},
		{"operator/windows/testdata/golden/marks1", "k"},
		{"operator/windows/testdata/golden/weeks/heap", "k"},
		{"operator/windows/testdata/golden/custom1/*", "k"},
		{"operator/join/testdata/golden/joins1", "1"},
		{"operator/join/testdata/golden/95935b5f/*", "1"},
		{"operator/patterns/testdata/golden/v1", "7"},
		{"operator/patterns/testdata/golden/v2", "7"},
		{"operator/patterns/testdata/golden/95935b5f/*", "2"},
		{"operator/async/testdata/waiting1/heap", "0"},
		{"operator/async/testdata/waiting1/lsm", "0"},
		{"tests/operators/testdata/aggregates/batch1", "a"},
		{"tests/tables/testdata/v1", "8"},
		{"tests/tables/testdata/v2-all/*", "2"},
		{"tests/tables/testdata/not-whole", "1"},
		{"tests/tables/testdata/edits-v1", "2"},
	} {
		got := sentences(t, internalDir+strings.Replace(c.snapshot, "*", "heap", 1), c.key)
		if strings.HasSuffix(c.snapshot, "*") {
			if lsm := sentences(t, internalDir+strings.Replace(c.snapshot, "*", "lsm", 1), c.key); lsm != got {
				t.Errorf("%s: with lsm:\n%swith heap:\n%s", c.snapshot, lsm, got)
			}
		}
		fmt.Fprintf(&all, "%s --key %s\n%s", c.snapshot, c.key, got)
	}
	golden(t, "inspect-key.txt", all.String())
}

func TestExplanationsIgnoreTheLimit(t *testing.T) {
	joins := operatorSnapshots["joins"]
	if got, want := sentences(t, joins, "1", "--limit", "1"), sentences(t, joins, "1"); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestEachLineOfJSONStaysAnEntry(t *testing.T) {
	r := weir(t, "", "inspect", operatorSnapshots["joins"], "--key", "1", "--output", "json")
	r.want(t, exitDone)
	text, previous := weir(t, "", "inspect", operatorSnapshots["joins"], "--key", "1").out, ""
	for line := range strings.Lines(r.out) {
		var entry struct{ State, Explanation string }
		if err := json.Unmarshal([]byte(line), &entry); err != nil || entry.State == "" {
			t.Fatalf("%s: %v", line, err)
		}
		operator, _, _ := strings.Cut(entry.State, "/")
		first, explained := operator != previous, entry.Explanation != ""
		if first != explained || !strings.Contains(text, entry.Explanation) {
			t.Errorf("after an entry of %q: %s", previous, line)
		}
		previous = operator
	}
}

func TestInspectNamesWhatItCannotSearchForAKey(t *testing.T) {
	r := weir(t, "", "inspect", internalDir+"operator/async/testdata/waiting1/heap", "--key", "4711")
	r.want(t, exitDone, "Operator lookup: its queue of calls has 10 records", "No operator has state", "weir status")
	weir(t, "", "inspect", "../../../../internal/host/local/testdata/golden/metadata2-operator-state/chk-1", "--key", "k1").
		want(t, exitDone, `holds nothing for this key; its raw state "counts" is not searched`)
}

func TestUnreadableStateIsNotExplainedAsEmpty(t *testing.T) {
	dir := t.TempDir()
	metadata, err := os.ReadFile(filepath.Join(operatorSnapshots["joins"], "_metadata"))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "_metadata"), metadata, 0o600); err != nil {
		t.Fatal(err)
	}
	r := weir(t, "", "inspect", dir, "--key", "1")
	r.want(t, exitFailed, "cannot be read")
	r.wantNot(t, "holds nothing", "No operator has state")
}

func TestExplanationHasTheWatermarkOfTheKeysSubtask(t *testing.T) {
	op := &savepoint.Operator{Parallelism: 3, MaxParallelism: 128, Watermarks: []savepoint.Watermark{
		{Subtask: 0, Time: time.UnixMilli(1000)}, {Subtask: 1, Time: time.UnixMilli(2000)},
	}}
	for subtask, want := range []string{
		"now 1970-01-01T00:00:01Z", "already due at 1970-01-01T00:00:02Z", "the snapshot has no watermark",
	} {
		k := keyState{op: op, group: keygroup.RangeOf(subtask, 3, 128).Last}
		if got := k.progressTo(2000); got != want {
			t.Errorf("subtask %d: got %q, want %q", subtask, got, want)
		}
	}
}

func TestTimeAfterDoesNotOverflow(t *testing.T) {
	if got := timeAfter(math.MaxInt64-1, 5); got != math.MaxInt64 {
		t.Errorf("got %d", got)
	}
}
