package deepcopy

import (
	"errors"
	"io/fs"
	"log/slog"
	"math"
	"net/netip"
	"reflect"
	"regexp"
	"sync"
	"testing"
	"time"
	"unique"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/testutil/prototest/trippb"
)

func copiesOf[T any](records ...T) []T {
	copies := append([]T(nil), records...)
	New(erased.Of[T]()).Detach(erased.SliceOf(copies))
	return copies
}

type item struct {
	Name  string
	Sizes []int
}

type base struct{ Notes []string }

type derived struct{ base }

type order struct {
	Labels  map[string]string
	ByID    map[int]*item
	Items   []item
	Pair    [2]*int
	Extra   any
	JSON    map[string]any
	Derived *derived
	hidden  []byte
}

func newOrder() order {
	return order{
		Labels: map[string]string{"a": "b"}, ByID: map[int]*item{1: {"x", []int{1}}}, Items: []item{{"y", []int{2}}},
		Pair: [2]*int{nil, new(3)}, Extra: item{"z", []int{4}}, JSON: map[string]any{"list": []any{map[string]any{"n": 5.0}}},
		Derived: &derived{base{[]string{"c"}}}, hidden: []byte{6},
	}
}

func TestChangeOfACopyLeavesTheOriginal(t *testing.T) {
	original := newOrder()
	for _, c := range copiesOf(original, original) {
		if c.Labels["a"] != "b" || c.Items[0].Sizes[0] != 2 {
			t.Fatalf("got the copy %v", c)
		}
		c.Labels["a"] = ""
		c.ByID[1].Sizes[0] = 0
		c.Items[0].Sizes[0] = 0
		*c.Pair[1] = 0
		c.Extra.(item).Sizes[0] = 0
		c.JSON["list"].([]any)[0].(map[string]any)["n"] = 0
		c.Derived.Notes[0] = ""
		c.hidden[0] = 0
	}
	if !reflect.DeepEqual(original, newOrder()) {
		t.Errorf("the original has become %v", original)
	}
}

func TestCopyEqualsTheOriginal(t *testing.T) {
	records := []order{{}, {Labels: map[string]string{}, Items: []item{}}}
	for n := range 200 { // These fill several slabs, and the last exceed one.
		o := newOrder()
		o.Items = make([]item, n)
		for i := range o.Items {
			o.Items[i].Sizes = []int{n, i}
		}
		records = append(records, o)
	}
	if !reflect.DeepEqual(copiesOf(records...), records) {
		t.Error("the copies differ")
	}
	if got := copiesOf(map[float64][]int{math.NaN(): {1}}); len(got[0]) != 1 {
		t.Errorf("got %v, want one entry", got)
	}
}

func TestAppendReachesNoOtherRecord(t *testing.T) {
	spare := []int{1, 2}
	copies := copiesOf(spare[:0], spare[:1], spare[:1])
	copies[0] = append(copies[0], 9)
	copies[1] = append(copies[1], 9)
	if spare[0] != 1 || spare[1] != 2 || copies[2][0] != 1 {
		t.Errorf("the original is %v, and the copies are %v", spare, copies)
	}
}

func TestValuesWithAnIdentityStayShared(t *testing.T) {
	type guarded struct{ Lock sync.Mutex }
	for _, v := range []any{
		errors.ErrUnsupported, &fs.PathError{Op: "open"}, regexp.MustCompile("a"), time.Now(), time.Local, new(guarded), make(chan int),
		netip.MustParseAddr("::1%zone"), unique.Make("a"), reflect.TypeFor[int](), "text",
	} {
		if Needed(reflect.TypeOf(v)) || copiesOf(v)[0] != v {
			t.Errorf("a %T is copied", v)
		}
	}
	if got := copiesOf([]slog.Attr{slog.String("key", "value")}); got[0][0].Value.String() != "value" {
		t.Errorf("got %v", got)
	}
}

func TestCyclesKeepTheirShape(t *testing.T) {
	type node struct {
		Parent   *node
		Children []*node
	}
	root := new(node)
	root.Children = []*node{{Parent: root}}
	if c := copiesOf(root)[0]; c == root || c.Children[0].Parent != c {
		t.Error("the child does not refer to the copy of its parent")
	}
	m, list := map[string]any{}, []any{nil}
	m["self"], m["list"], list[0] = m, list, list
	c := copiesOf(m)[0]
	c["new"] = 1
	if len(m) != 2 || len(c["self"].(map[string]any)) != 3 {
		t.Error("the copy of the map does not hold itself")
	}
}

func TestLargeValueIsCopiedOncePerBatch(t *testing.T) {
	table := make([]byte, largeSliceBytes)
	c := New(erased.Of[[]byte]())
	first, second := [][]byte{table, table}, [][]byte{table}
	c.Detach(erased.SliceOf(first))
	c.Detach(erased.SliceOf(second))
	first[0][0] = 1
	if table[0] != 0 || first[1][0] != 1 || second[0][0] != 0 {
		t.Errorf("the original, the same batch and the next batch have %d, %d and %d", table[0], first[1][0], second[0][0])
	}
}

func TestMessagesAreCopied(t *testing.T) {
	trip := &trippb.Trip{
		Name: "a", Delays: []int32{1}, Stops: map[string]*trippb.Stop{"s": {Name: "b"}}, End: &trippb.Trip_Distance{Distance: 2},
	}
	unknown := []byte{0xf8, 0x01, 0x03}
	trip.ProtoReflect().SetUnknown(unknown)
	want := trip.String()
	c := copiesOf(trip)[0]
	if c.String() != want {
		t.Errorf("got %v, want %s", c, want)
	}
	c.Delays[0], c.Stops["s"].Name = 0, ""
	c.End.(*trippb.Trip_Distance).Distance = 0
	c.ProtoReflect().GetUnknown()[2] = 0
	if trip.String() != want {
		t.Errorf("the original has become %v", trip)
	}

	opaque := trippb.Opaque_builder{Inner: trippb.Opaque_builder{Count: new(int32(1))}.Build()}.Build()
	inner := copiesOf(opaque, nil)[0].GetInner()
	inner.SetCount(inner.GetCount() + 1)
	if opaque.GetInner().GetCount() != 1 || inner.GetCount() != 2 {
		t.Errorf("the original is %v, and the inner copy is %v", opaque, inner)
	}
}

func TestMayHoldBytes(t *testing.T) {
	for want, values := range map[bool][]any{
		true:  {[]byte{}, order{}, new([4]byte), []any{}},
		false: {item{}, map[string]string{}, &trippb.Stop{}, struct{ Err error }{}},
	} {
		for _, v := range values {
			if MayHoldBytes(reflect.TypeOf(v)) != want {
				t.Errorf("%T: got %t", v, !want)
			}
		}
	}
}

type event struct {
	ID    string
	Time  time.Time
	Tags  map[string]string
	Items []struct{ SKU, Name string }
	Page  *item
}

func TestSmallValuesShareTheirAllocations(t *testing.T) {
	records := make([]event, 256)
	for i := range records {
		records[i] = event{Items: make([]struct{ SKU, Name string }, 1), Page: new(item)}
	}
	c := New(erased.Of[event]())
	if got := testing.AllocsPerRun(10, func() { c.Detach(erased.SliceOf(records)) }); got > 64 {
		t.Errorf("a batch takes %v allocations", got)
	}
}

// BenchmarkDetach copies records that resemble those of bench/events.
func BenchmarkDetach(b *testing.B) {
	records := make([]event, 256)
	for i := range records {
		records[i] = event{Tags: map[string]string{"a": "1", "b": "2", "c": "3"}, Items: make([]struct{ SKU, Name string }, i%3)}
	}
	c := New(erased.Of[event]())
	for b.Loop() {
		c.Detach(erased.SliceOf(records))
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*len(records)), "ns/record")
}
