package codec

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"
)

// compareDefined compares the codec of T with that of U, from which T is defined.
func compareDefined[T, U any](t *testing.T, want Codec[U]) {
	t.Helper()
	c, err := For[T]()
	check(t, err)
	own, err := For[U]()
	check(t, err)
	_, views := c.(Viewer[T])
	_, wantViews := want.(Viewer[U])
	if _, batches := c.(BatchDecoder[T]); own != want || c.Format() != want.Format() || views != wantViews || batches {
		t.Fatalf("%T has the format %v, want %v; Viewer: %v, BatchDecoder: %v", c, c.Format(), want.Format(), views, batches)
	}
	r := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		src := make([]byte, r.IntN(10))
		for i := range src {
			src[i] = byte(r.IntN(256) >> r.IntN(8))
		}
		u, wantErr := want.Decode(src)
		for _, c := range []Codec[T]{c, WithoutPlan(c)} {
			input := bytes.Clone(src)
			v, err := c.Decode(input)
			clear(input)
			converted := reflect.ValueOf(v).Convert(reflect.TypeFor[U]()).Interface()
			if fmt.Sprintf("%#v %v", converted, err) != fmt.Sprintf("%#v %v", u, wantErr) {
				t.Fatalf("%x decodes as the %T %v (error %v), want %v (error %v)", src, v, v, err, u, wantErr)
			}
			if out, _ := c.Append([]byte{7}, v); err == nil && !bytes.Equal(out, append([]byte{7}, src...)) {
				t.Fatalf("the %T of %x is encoded as %x", v, src, out)
			}
		}
	}
}

func TestDefinedTypesEqualThePredeclaredTypes(t *testing.T) {
	type (
		flag   bool
		tiny   int8
		short  uint16
		ratio  float32
		count  int
		id     uint64
		name   string
		buffer []byte
	)
	compareDefined[flag](t, Bool())
	compareDefined[tiny](t, Int8())
	compareDefined[short](t, Uint16())
	compareDefined[ratio](t, Float32())
	compareDefined[count](t, Int())
	compareDefined[id](t, Uint64())
	compareDefined[name](t, String())
	compareDefined[buffer](t, Bytes())

	src := []byte("abc")
	names, _ := For[name]()
	buffers, _ := For[buffer]()
	n, err := names.(Viewer[name]).View().DecodeBatch([]name{"x"}, [][]byte{src, nil})
	check(t, err)
	b, err := buffers.(Viewer[buffer]).View().DecodeBatch(nil, [][]byte{src[:2], nil})
	check(t, err)
	src[0] = 'A'
	if !reflect.DeepEqual(n, []name{"x", "Abc", ""}) || !reflect.DeepEqual(b, []buffer{buffer("Ab"), {}}) || cap(b[0]) != 2 {
		t.Errorf("the views decode %q and %q", n, b)
	}
}
