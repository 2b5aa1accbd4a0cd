package kafka

import (
	"os"
	"slices"
	"testing"

	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/testutil/expect"
)

var plainSplit = Split{Topic: "t", TopicID: [16]byte{1}, Partition: 2, Next: 3, Stop: NoStop, LeaderEpoch: 5}

func storedTablePart(t testing.TB, name string) []byte {
	data, err := os.ReadFile("testdata/tables/" + name)
	expect.NoError(t, err)
	return data
}

func TestStoredSplitOfATableOpens(t *testing.T) {
	want := plainSplit
	want.table = tableSplit{currentAt: 1_800_000_000_000, checkedTo: 2, reload: jobcontext.RepeatedKey, repeatsTo: 9, reloading: 4}
	s, err := splitCodec{}.Decode(storedTablePart(t, "split-v2"))
	expect.NoError(t, err)
	e, err := enumerationCodec{}.Decode(storedTablePart(t, "enumeration-v2"))
	expect.NoError(t, err)
	if s != want || !slices.Equal(e.Unassigned, []Split{want}) {
		t.Errorf("got %+v and %+v, want %+v", s, e, want)
	}
}

func FuzzSplit(f *testing.F) {
	b, _ := splitCodec{}.Append(nil, plainSplit)
	f.Add(b)
	f.Add(storedTablePart(f, "split-v2"))
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := splitCodec{}.Decode(b)
		if err != nil {
			return
		}
		again, _ := splitCodec{}.Append(nil, s)
		if back, err := (splitCodec{}).Decode(again); err != nil || back != s {
			t.Errorf("%+v came back as %+v, %v", s, back, err)
		}
	})
}

func FuzzEnumeration(f *testing.F) {
	b, _ := enumerationCodec{}.Append(nil, Enumeration{true, []Identity{{"t", [16]byte{1}, 2}}, []Split{plainSplit}})
	f.Add(b)
	f.Add(storedTablePart(f, "enumeration-v2"))
	f.Fuzz(func(t *testing.T, b []byte) {
		e, err := enumerationCodec{}.Decode(b)
		if err != nil {
			return
		}
		again, _ := enumerationCodec{}.Append(nil, e)
		back, err := enumerationCodec{}.Decode(again)
		if err != nil || back.Started != e.Started || !slices.Equal(back.Known, e.Known) || !slices.Equal(back.Unassigned, e.Unassigned) {
			t.Errorf("%+v came back as %+v, %v", e, back, err)
		}
	})
}
