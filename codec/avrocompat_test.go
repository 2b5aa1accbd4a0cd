//go:build long

package codec

import (
	"testing"
	"time"
)

// readsOldBytes checks that the codec decodes the bytes of release ef2a1bd, and returns
// what the codec writes.
func readsOldBytes[T comparable](t *testing.T, open func() (Codec[T], error), old string, want T) string {
	t.Helper()
	c, err := open()
	check(t, err)
	if got, err := c.Decode([]byte(old)); err != nil || got != want {
		t.Errorf("got %#v (error %v), want %#v", got, err, want)
	}
	b, err := c.Append(nil, want)
	check(t, err)
	return string(b)
}

func keepsOldBytes[T comparable](t *testing.T, open func() (Codec[T], error), old string, want T) {
	t.Helper()
	if got := readsOldBytes(t, open, old, want); got != old {
		t.Errorf("%T is written as %q, want %q", want, got, old)
	}
}

const oldTime = "\x3c1970-01-01T00:00:05.000000006Z"

func TestAvroKeepsBytesThatLostNoVisibleField(t *testing.T) {
	t.Parallel()
	type (
		Base struct {
			ID   int
			Name string
		}
		shadows struct {
			Base
			ID int
		}
		wraps  struct{ time.Time }
		points struct {
			*Base
			N int
		}
	)
	keepsOldBytes(t, Avro[shadows], "\x0e\x02a", shadows{Base{Name: "a"}, 7})
	keepsOldBytes(t, Avro[wraps], oldTime, wraps{someTime})
	c, err := Avro[points]()
	check(t, err)
	if b, err := c.Append(nil, points{&Base{1, "a"}, 2}); err != nil || string(b) != "\x02\x02a\x04" {
		t.Errorf("an embedded pointer is written as %q, error %v", b, err)
	}
}

func TestAvroReadsBytesThatLostAField(t *testing.T) {
	t.Parallel()
	type nested struct {
		W timedCount
		X int
	}
	readsOldBytes(t, Avro[timedCount], oldTime, timedCount{Time: someTime})
	readsOldBytes(t, Avro[nested], oldTime+"\x0e", nested{timedCount{Time: someTime}, 7})
	keepsOldBytes(t, LossyAvro[timedCount], oldTime, timedCount{Time: someTime})
}

func TestResolveReadsOldStateThroughAWrapper(t *testing.T) {
	t.Parallel()
	type wrapper struct{ Codec[timedCount] }
	c, err := For[timedCount]()
	check(t, err)
	readsOldBytes(t, func() (Codec[timedCount], error) { return Resolve(wrapper{c}, Format{ID: "text", Version: 1}) }, oldTime[1:], timedCount{Time: someTime})
}

func TestOldStateKeepsTheFieldsOfAnEmbeddedPointer(t *testing.T) {
	t.Parallel()
	type (
		Base struct{ N int }
		v1   struct {
			*Base
			X int
		}
		v2 struct {
			*Base
			X, Y int
		}
	)
	readAs(t, Lossy[v1], v1{&Base{1}, 2}, v1{&Base{1}, 2})
	readAs(t, Lossy[v1], v1{&Base{1}, 2}, v2{&Base{1}, 2, 0})
}
