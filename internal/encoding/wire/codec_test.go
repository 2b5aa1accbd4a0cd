package wire

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"net/netip"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
	"unique"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func compile[T any](t testing.TB, customs map[reflect.Type]Custom) *Codec {
	t.Helper()
	c, err := Compile(reflect.TypeFor[T](), customs)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func encode[T any](c *Codec, values ...T) ([]byte, error) {
	return c.Append(nil, unsafe.Pointer(unsafe.SliceData(values)), len(values))
}

func decode[T any](c *Codec, data []byte, n int) ([]T, error) {
	values := make([]T, n)
	rest, err := c.Decode(data, unsafe.Pointer(unsafe.SliceData(values)), n)
	if err == nil && len(rest) > 0 {
		err = fmt.Errorf("%d bytes remain", len(rest))
	}
	return values, err
}

// travel sends values from one codec to another, and then destroys the bytes.
func travel[T any](t testing.TB, customs map[reflect.Type]Custom, values ...T) []T {
	t.Helper()
	sender, receiver := compile[T](t, customs), compile[T](t, customs)
	if sender.Signature() != receiver.Signature() {
		t.Errorf("signatures %s and %s differ", sender.Signature(), receiver.Signature())
	}
	data, err := encode(sender, values...)
	if err != nil {
		t.Fatal(err)
	}
	got, err := decode[T](receiver, data, len(values))
	if err != nil {
		t.Fatal(err)
	}
	clear(data)
	return got
}

func same[T any](t testing.TB, values ...T) {
	t.Helper()
	if got := travel(t, nil, values...); !reflect.DeepEqual(got, values) {
		t.Errorf("%T:\n got %+v\nwant %+v", values, got, values)
	}
}

type tree struct {
	Name     string `json:"-" avro:"-"`
	flags    [3]bool
	Small    int8
	Children []tree
	next     *tree
	Index    map[string]*tree
	Data     []byte
	Numbers  []int32
	Pairs    [2]struct {
		Text string
		On   bool
	}
	Count   *int64
	Set     map[[2]int16]struct{}
	Nothing []struct{}
	At      time.Time
	Addr    netip.Addr
	_       [0]func()
}

type stamped struct {
	time.Time
	N int
}

type endpoint struct {
	netip.Addr
	Port int
}

type definedTime time.Time

func TestValuesArriveEqual(t *testing.T) {
	count, at := int64(7), time.Unix(1_700_000_000, 123_456_789)
	same(t, tree{}, tree{Children: []tree{}, Index: map[string]*tree{}, Data: []byte{}, Nothing: []struct{}{}}, tree{
		Name: "\xff\x00", flags: [3]bool{true, false, true}, Small: -1, Children: []tree{{Name: "a"}, {next: &tree{Name: "b"}}},
		Index: map[string]*tree{"": nil, "x": {Index: map[string]*tree{"y": {Small: 3}}}}, Data: bytes.Repeat([]byte{1}, 1000),
		Numbers: []int32{1, -2}, Count: &count, Set: map[[2]int16]struct{}{{1, 2}: {}}, Nothing: make([]struct{}, 5), At: at,
	})
	same(t, "", "short", strings.Repeat("long", 100))
	same(t, struct{}{}, struct{}{})
	same(t, stamped{at.UTC(), 3})
	same(t, definedTime(at), definedTime{})
	same(t, json.RawMessage(" { } "), nil)
	same(t, new(big.Int).Lsh(big.NewInt(-3), 200), nil)
	same(t, netip.Prefix{}, netip.MustParsePrefix("192.0.2.0/24"))
	same(t, map[struct{}]struct{}{{}: {}})
	endpoints := []endpoint{{}, {netip.MustParseAddr("192.0.2.1"), 1}, {netip.MustParseAddr("fe80::1%eth0"), 2}, {netip.MustParseAddr("::ffff:192.0.2.1"), 3}}
	for i, got := range travel(t, nil, endpoints...) {
		if got != endpoints[i] {
			t.Errorf("got %v, want %v", got, endpoints[i])
		}
	}
}

func TestNaNKeepsItsBits(t *testing.T) {
	const bits = 0x7ff0_0000_0000_0123
	for key, value := range travel(t, nil, map[float64]float64{math.Float64frombits(bits): math.Copysign(0, -1)})[0] {
		if math.Float64bits(key) == bits && math.Signbit(value) {
			return
		}
	}
	t.Error("the entry has changed")
}

func TestSlicesDoNotOverlap(t *testing.T) {
	got := travel(t, nil, []byte("a"), []byte("b"))
	if grown := append(got[0], 'x'); string(grown) != "ax" || string(got[1]) != "b" {
		t.Errorf("got %q and %q", grown, got[1])
	}
}

// The memory copy relies on this layout, which amd64 and arm64 share.
func TestSignatureHasTheLayout(t *testing.T) {
	if unsafe.Sizeof(0) != 8 {
		t.Skip("not a 64-bit architecture")
	}
	type record struct {
		A bool
		B int
		C complex64
		D *record
	}
	const want = "wire.record(struct 32 A@0:bool(bool 1) B@8:int(int 8) C@16:complex64(complex64 8) D@24:*wire.record(ptr 8 #0))"
	if got := compile[record](t, nil).Signature(); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

// guarded travels only through its marshaler.
type guarded struct {
	mu   sync.Mutex
	kept []byte
}

func (g *guarded) MarshalText() ([]byte, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if string(g.kept) == "panic" {
		panic("broken marshaler")
	}
	return g.kept, nil
}

func (g *guarded) UnmarshalText(text []byte) error {
	g.kept = text
	return nil
}

// secret has a marshaler that loses the value.
type secret struct{ text string }

func (secret) MarshalText() ([]byte, error) { return []byte("***"), nil }
func (*secret) UnmarshalText([]byte) error  { return nil }

func TestMarshalersComeLast(t *testing.T) {
	same(t, secret{"kept"})
	same(t, &guarded{kept: []byte("a")}, nil)
	_, err := encode(compile[*guarded](t, nil), &guarded{kept: []byte("panic")})
	expect.Error(t, err, "panicked: broken marshaler")
}

func TestRefusals(t *testing.T) {
	type job struct{ Done chan int }
	type tagged struct {
		netip.Addr
		Done func() `avro:"-"`
	}
	for typ, want := range map[reflect.Type]string{
		reflect.TypeFor[any]():                         "type interface {} is an interface",
		reflect.TypeFor[struct{ Jobs []*job }]():       "Jobs[].Done (chan int) is a channel",
		reflect.TypeFor[struct{ Err error }]():         "Err (error) is an interface",
		reflect.TypeFor[map[uintptr]int]():             "[key] (uintptr) is an address",
		reflect.TypeFor[[1]unsafe.Pointer]():           "is an address",
		reflect.TypeFor[struct{ mu sync.Mutex }]():     "mu (sync.Mutex) is a synchronization primitive",
		reflect.TypeFor[*atomic.Int64]():               "is a synchronization primitive",
		reflect.TypeFor[unique.Handle[string]]():       "is a handle",
		reflect.TypeFor[struct{ B strings.Builder }](): "must not be copied",
		reflect.TypeFor[tagged]():                      "Done (func()) is a function",
	} {
		_, err := Compile(typ, nil)
		expect.Error(t, err, want)
	}
}

func TestCustomCodecAppliesInsideOtherTypes(t *testing.T) {
	type record struct{ Values []any }
	custom := Custom{
		Append: func(dst []byte, p erased.Ref) ([]byte, error) {
			return append(dst, (*erased.As[any](p)).(string)...), nil
		},
		Decode: func(src []byte, p erased.Ref) error {
			*erased.As[any](p) = unsafe.String(unsafe.SliceData(src), len(src))
			return nil
		},
	}
	customs := map[reflect.Type]Custom{reflect.TypeFor[any](): custom}
	want := record{[]any{"a", nil, ""}}
	if got := travel(t, customs, want)[0]; !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	custom.Append = func([]byte, erased.Ref) ([]byte, error) { return []byte("only the value"), nil }
	customs[reflect.TypeFor[any]()] = custom
	_, err := encode(compile[record](t, customs), want)
	expect.Error(t, err, "dropped dst")
}

func TestCyclesAndDepth(t *testing.T) {
	type list struct{ next *list }
	type slice []slice
	type table map[int]table
	l, s, m := &list{}, make(slice, 1), table{}
	l.next, s[0], m[0] = l, s, m
	lists := compile[*list](t, nil)
	_, err := encode(lists, l)
	expect.Error(t, err, "refers to itself")
	_, err = encode(compile[slice](t, nil), s)
	expect.Error(t, err, "refers to itself")
	_, err = encode(compile[table](t, nil), m)
	expect.Error(t, err, "refers to itself")

	l = nil
	for range maxDepth {
		l = &list{l}
	}
	data, err := encode(lists, l, l) // Sharing is no cycle.
	if err == nil {
		_, err = decode[*list](lists, data, 2)
	}
	if err != nil {
		t.Error(err)
	}
	_, err = encode(lists, &list{l})
	expect.Error(t, err, "levels deep")
	_, err = decode[*list](lists, append(bytes.Repeat([]byte{2}, maxDepth+1), 0), 1)
	expect.Error(t, err, "nested too deeply")
}

// Each slice alone fits the rest of the input, but all together do not.
func TestNestedLengthsAreBoundedTogether(t *testing.T) {
	type slice []slice
	data := append(bytes.Repeat(binary.AppendUvarint(nil, 1000), 1000), make([]byte, 1000)...)
	_, err := decode[slice](compile[slice](t, nil), data, 1)
	expect.Error(t, err, "a length exceeds the data")
}

func TestInvalidBoolIsMalformed(t *testing.T) {
	type record struct {
		N  int8
		On [2]bool
	}
	_, err := decode[record](compile[record](t, nil), []byte{9, 0, 1, 9, 1, 2}, 2)
	expect.Error(t, err, "invalid bool")
}

// source makes values from the bytes of a fuzzer.
type source []byte

func (s *source) next() (b byte) {
	if len(*s) > 0 {
		b, *s = (*s)[0], (*s)[1:]
	}
	return b
}

func (s *source) fill(v reflect.Value) {
	v = reflect.NewAt(v.Type(), v.Addr().UnsafePointer()).Elem()
	b := s.next()
	switch v.Interface().(type) {
	case time.Time:
		zones := []*time.Location{time.UTC, time.Local, time.FixedZone(string(b), int(int8(b))*60)}
		v.Set(reflect.ValueOf(time.Unix(int64(int8(b))<<(s.next()%56), int64(b)).In(zones[b%3])))
		return
	case netip.Addr:
		v.Set(reflect.ValueOf(netip.AddrFrom16([16]byte{b}).WithZone(strings.Repeat("z", int(b%2)))))
		return
	}
	switch kind := v.Kind(); {
	case kind == reflect.Struct:
		for i := range v.NumField() {
			s.fill(v.Field(i))
		}
	case b == 0:
	case kind == reflect.Bool:
		v.SetBool(true)
	case v.CanInt():
		v.SetInt(-int64(b))
	case v.CanUint():
		v.SetUint(uint64(b))
	case kind == reflect.String:
		v.SetString(strings.Repeat(string([]byte{s.next()}), int(b)))
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		s.fill(v.Elem())
	case kind == reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
		for range b % 4 {
			key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
			s.fill(key)
			s.fill(value)
			v.SetMapIndex(key, value)
		}
	default:
		if kind == reflect.Slice {
			v.Set(reflect.MakeSlice(v.Type(), int(b%4), 4))
		}
		for i := range v.Len() {
			s.fill(v.Index(i))
		}
	}
}

func treesFrom(data []byte) (trees [3]tree) {
	s := source(data)
	for i := range trees {
		s.fill(reflect.ValueOf(&trees[i]).Elem())
	}
	return trees
}

var seeds = []string{"", "\x01\x02\x03\x04\x05\x06\x07\x08\x09", strings.Repeat("\x01\x00\x00\xfe\x00\x82\x00", 30)}

func FuzzEquality(f *testing.F) {
	for _, seed := range seeds {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		trees := treesFrom(data[:min(len(data), 500)])
		same(t, trees[:]...)
	})
}

func FuzzMalformed(f *testing.F) {
	c := compile[tree](f, nil)
	for _, seed := range seeds {
		trees := treesFrom([]byte(seed))
		trees[0].At = trees[0].At.In(ruledTestZone(f))
		data, err := encode(c, trees[:]...)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(data)
		f.Add(data[:len(data)/2])
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		trees, err := decode[tree](c, data, 3)
		if err != nil && strings.Contains(err.Error(), "panicked") {
			t.Fatal(err)
		}
		if errors.Is(err, ErrMalformed) {
			return
		}
		for _, v := range trees {
			_ = v.At.String() // A zone that was accepted must work.
		}
	})
}

type click struct {
	User   string
	Amount int64
	At     time.Time
}

func clicks() []click {
	values := make([]click, 1024)
	for i := range values {
		values[i] = click{fmt.Sprintf("user-%d", 100_000+i), int64(i), time.UnixMilli(int64(i)).UTC()}
	}
	return values
}

// copier returns a function that encodes and decodes values, and reuses its buffers.
func copier[T any](t testing.TB, values []T) func() {
	c, out := compile[T](t, nil), make([]T, len(values))
	var data []byte
	return func() {
		var err error
		if data, err = c.Append(data[:0], unsafe.Pointer(&values[0]), len(values)); err == nil {
			_, err = c.Decode(data, unsafe.Pointer(&out[0]), len(out))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestAllocations(t *testing.T) {
	if n := testing.AllocsPerRun(5, copier(t, make([][2]int64, 1024))); n > 0 {
		t.Errorf("%v allocations for records without pointers", n)
	}
	if n := testing.AllocsPerRun(5, copier(t, clicks())); n > 25 {
		t.Errorf("%v allocations for 1024 records with a short string", n)
	}
}

func BenchmarkRoundTrip(b *testing.B) {
	keys := make([]string, 1024)
	lists := make([][]string, 1024)
	tables := make([]map[string]int, 1024)
	for i, c := range clicks() {
		keys[i], lists[i], tables[i] = c.User, []string{c.User, "x"}, map[string]int{c.User: i}
	}
	for name, run := range map[string]func(){
		"plain": copier(b, make([][2]int64, 1024)), "string": copier(b, keys), "struct": copier(b, clicks()),
		"slice": copier(b, lists), "map": copier(b, tables),
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				run()
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N)/1024, "ns/record")
		})
	}
}

// interned refuses the text of its zero value.
type interned struct{ name unique.Handle[string] }

func (i interned) MarshalText() ([]byte, error) {
	if i == (interned{}) {
		return nil, nil
	}
	return []byte(i.name.Value()), nil
}

func (i *interned) UnmarshalText(text []byte) error {
	if len(text) == 0 {
		return errors.New("the name is empty")
	}
	i.name = unique.Make(string(text))
	return nil
}

func TestZeroValueTravelsAlthoughItsUnmarshalerRefusesIt(t *testing.T) {
	want := []interned{{}, {unique.Make("a")}}
	if got := travel(t, nil, want...); !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
