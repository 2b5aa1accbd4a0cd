//go:build long

package misuse

import (
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
)

type split struct {
	Next   int64
	At     time.Time
	Parts  []split `json:",omitempty"`
	Parent *split
	offset int64
	since  time.Time
	seen   map[string]bool
	done   bool
	ByName map[string]split
	Cache  string `json:"-"`
}

func TestDroppedFields(t *testing.T) {
	c := codec.JSON[split]()
	for want, s := range map[string]split{
		"":                                {Next: 1, At: time.Now(), Parts: []split{}, Parent: &split{}, Cache: "a"},
		"misuse.split.done":               {done: true},
		"misuse.split.ByName[key].offset": {ByName: map[string]split{"a": {offset: 2}}},
		"misuse.split.offset":             {Next: 1, offset: 2},
		"misuse.split.since":              {since: time.Now()},
		"misuse.split.seen":               {seen: map[string]bool{"a": true}},
		"misuse.split.Parent.offset":      {Parent: &split{offset: 2}},
		"misuse.split.Parts[0].offset":    {Parts: []split{{offset: 2}}},
	} {
		encoded, err := c.Append(nil, s)
		if got := droppedBy(c, s, encoded); got != want || err != nil {
			t.Errorf("got %q and %v, want %q", got, err, want)
		}
	}
}

func TestEachSplitHasItsTurn(t *testing.T) {
	splits := make([]split, 3*maxSplits)
	splits[len(splits)-1].offset = 1
	var found string
	for checkpoint := range int64(3) {
		found += DroppedPosition(codec.JSON[split](), splits, func(int) []byte { return []byte("{}") }, checkpoint)
	}
	if strings.Count(found, "SplitCodec") != 1 {
		t.Errorf("got %q, want one warning", found)
	}
}

type writeOnly struct{ codec.Codec[split] }

func (writeOnly) Decode([]byte) (split, error) { panic("this codec only encodes") }

func TestACodecThatCannotDecodeIsNoFinding(t *testing.T) {
	if got := DroppedEnumeration(writeOnly{codec.JSON[split]()}, split{offset: 1}, nil); got != "" {
		t.Error(got)
	}
}

// In a poll, a letter is a call of SetSplit and a dot is a record. The reader has the splits a and b.
func TestMixedSplits(t *testing.T) {
	out := connector.NewOutput[int](8)
	for poll, want := range map[string]bool{
		"a..": false, "..a": false, "a.a.": false, "ab.": false, "x.a": false, "x.ya": false,
		"a.b.": true, "a.b": true, ".a.b": true, "a.b.a": true, "x.y.a": true,
	} {
		out.Reset()
		for _, step := range poll {
			if step == '.' {
				out.Emit(0)
			} else {
				out.SetSplit(string(step))
			}
		}
		got := MixedSplits(out, len(out.Vals), func(id string) bool { return id == "a" || id == "b" })
		if (got != "") != want {
			t.Errorf("%s: got %q, want a warning: %t", poll, got, want)
		}
	}
}
