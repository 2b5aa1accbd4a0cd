package tiebreak

import (
	"cmp"
	"reflect"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/weirstream/weir/internal/gotype/erased"
)

type node struct {
	Omitted int `avro:"-"`
	Ignored map[string]int
	Flag    bool
	At      time.Time
	Pair    [2]int8
	Words   []string
	Next    *node
}

func TestOrder(t *testing.T) {
	east := time.FixedZone("east", 3600)
	ascending := []node{
		{Omitted: 9, Ignored: map[string]int{"a": 1}, Pair: [2]int8{0, -1}},
		{},
		{Next: &node{}},
		{Next: &node{Flag: true}},
		{Words: []string{"aa"}},
		{Words: []string{"aa", ""}},
		{Words: []string{"b"}},
		{At: time.Unix(1, 0).In(east)},
		{At: time.Unix(2, 0).UTC()},
		{Flag: true},
	}
	order := Of(reflect.TypeFor[node]())
	for i := range ascending {
		for j := range ascending {
			if got := order(erased.RefTo(&ascending[i]), erased.RefTo(&ascending[j])); got != cmp.Compare(i, j) {
				t.Errorf("values %d and %d: %d", i, j, got)
			}
		}
	}
}

func TestMessagesAreOrderedByTheirContents(t *testing.T) {
	ascending := func() []*structpb.Value {
		list := structpb.NewListValue(&structpb.ListValue{Values: []*structpb.Value{{}}})
		return []*structpb.Value{{}, list, structpb.NewNumberValue(1), structpb.NewStringValue("a"), structpb.NewStringValue("bb")}
	}
	order := Of(reflect.TypeFor[structpb.Value]())
	for i, encoded := range ascending() {
		if _, err := proto.Marshal(encoded); err != nil {
			t.Fatal(err)
		}
		for j, built := range ascending() {
			if got := order(erased.RefTo(encoded), erased.RefTo(built)); got != cmp.Compare(i, j) {
				t.Errorf("messages %d and %d: %d", i, j, got)
			}
		}
	}
}
