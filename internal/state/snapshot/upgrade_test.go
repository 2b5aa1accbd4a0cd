package snapshot

import (
	"testing"

	"github.com/weirstream/weir/internal/storage/file"
)

// decoded returns m as a reader of its _metadata sees it.
func decoded(t *testing.T, m *Metadata) *Metadata {
	t.Helper()
	b, err := EncodeMetadata(m)
	check(t, err)
	m, err = DecodeMetadata(b)
	check(t, err)
	return m
}

func TestSnapshotsThatPrecedeDigits(t *testing.T) {
	for dir, want := range map[string]bool{"95935b5f/heap": true, "95935b5f/lsm": true, "v2/heap": false, "v2/lsm": false} {
		m, err := Load(t.Context(), file.New("../../tests/tables/testdata"), dir)
		check(t, err)
		if got := m.Legacy.Base64Decimals; got != want {
			t.Errorf("%s: got %t", dir, got)
		}
	}
	for home, want := range map[string]bool{"": true, "/checkpoints": false} {
		if got := decoded(t, &Metadata{Kind: Checkpoint, Home: home}).Legacy.Base64Decimals; got != want {
			t.Errorf("a checkpoint without tables and with the home %q: got %t", home, got)
		}
	}
}

func TestDecodingFillsWhatAReleaseHasNotRecorded(t *testing.T) {
	for _, c := range []struct {
		release       int
		lsm, untraced bool
	}{{0, true, true}, {8, true, true}, {9, false, true}, {10, false, false}} {
		m := sampleMetadata(8)
		m.Release = c.release
		m = decoded(t, m)
		source, keyed := m.Operators[0], m.Operators[1]
		if source.LSM || keyed.LSM != c.lsm {
			t.Errorf("release %d: LSM is %t for the source and %t for the keyed operator", c.release, source.LSM, keyed.LSM)
		}
		if m.Legacy.UntracedCommits != c.untraced {
			t.Errorf("release %d: UntracedCommits is %t", c.release, !c.untraced)
		}
	}
}
