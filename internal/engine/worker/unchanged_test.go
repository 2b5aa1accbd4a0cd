package worker

import (
	"errors"
	"io"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// rawPart is frozen state that its function has encoded.
type rawPart struct{ stage.KeyedPart }

func (rawPart) States() []snapshot.State { return []snapshot.State{{Kind: snapshot.RawKind}} }

func TestUnchangedBytes(t *testing.T) {
	t.Parallel()
	var files taskFiles
	// unchanged writes a key group of about 1,000 bytes for each character, and returns the number of unchanged ones.
	unchanged := func(groups string, parts ...stage.Part) int64 {
		w := snapshot.NewFileWriter(io.Discard, snapshot.None)
		for g := range groups {
			data := append(make([]byte, 1000), groups[g])
			if err := errors.Join(w.BeginGroup(g), w.Section("op", codec.Format{}, snapshot.State{}, 1, data), w.EndGroup()); err != nil {
				t.Fatal(err)
			}
		}
		return files.unchangedBytes(w, parts) / 1000
	}
	got := [...]int64{unchanged("abc"), unchanged("abc"), unchanged("abd"), unchanged("efc"), unchanged("efc", stage.Part{Operator: "op", Keyed: rawPart{}})}
	if want := [...]int64{0, 3, 2, 0, 0}; got != want {
		t.Errorf("unchanged key groups: %v, want %v", got, want)
	}
}
