package frame

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"testing"
	"testing/iotest"
	"time"
)

func write(t *testing.T, send func(*Writer)) []byte {
	t.Helper()
	var out bytes.Buffer
	w := NewWriter(&out)
	send(w)
	w.Close()
	if err := w.Run(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// The shim's tests read and write the same file.
func TestFramesMatchTheShim(t *testing.T) {
	want, err := os.ReadFile("../../flink/shim/testdata/frames")
	if err != nil {
		t.Fatal(err)
	}
	got := write(t, func(w *Writer) {
		w.Send(Carrier, Body{}.Int(1<<40).Int(int64(Drain)).Bool(true).Text("/größe"))
		w.Send(Element, append(Header{Link: 1, From: 2, To: 300, Records: 4, Edge: 7, Kind: 5}.Append(nil), 6))
		w.Send(Finished, nil)
	})
	if !bytes.Equal(got, want) {
		t.Errorf("wrote %x, want %x", got, want)
	}
}

func TestBodiesOfAllSizesArriveInPieces(t *testing.T) {
	var bodies [][]byte
	for _, size := range []int{0, 1, 256<<10 - 1, 256 << 10, 256<<10 + 1, 3, keptBuffer + 1, readStep + 7, 2} {
		body := make([]byte, size)
		_, _ = rand.NewChaCha8([32]byte{byte(size)}).Read(body) // It never fails.
		bodies = append(bodies, body)
	}
	stream := write(t, func(w *Writer) {
		for _, body := range bodies {
			w.Send(Control, body)
		}
	})
	r := NewReader(iotest.HalfReader(bytes.NewReader(stream)))
	for i, want := range bodies {
		if kind, got, err := r.Next(); err != nil || kind != Control || !bytes.Equal(got, want) {
			t.Fatalf("frame %d: type %d, %d bytes, %v; want %d bytes", i, kind, len(got), err, len(want))
		}
	}
	if _, _, err := r.Next(); !errors.Is(err, io.EOF) {
		t.Errorf("at the end: %v", err)
	}
}

func TestTruncatedFrameIsNoCleanEnd(t *testing.T) {
	stream := write(t, func(w *Writer) { w.Send(Credit, Body{}.Int(1)) })
	for n := 1; n < len(stream); n++ {
		if _, _, err := NewReader(bytes.NewReader(stream[:n])).Next(); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("%d bytes: %v", n, err)
		}
	}
}

func TestFields(t *testing.T) {
	f := Parse(Body{}.Int(-7).Text("").Text("a\xff").Bool(true))
	if n, empty, text, flag := f.Int(), f.Text(), f.Text(), f.Bool(); n != -7 || empty != "" || text != "a\xff" || !flag || f.Err() != nil {
		t.Errorf("read %d, %q, %q, %t, %v", n, empty, text, flag, f.Err())
	}
	f.Int()
	if !errors.Is(f.Err(), ErrMalformed) {
		t.Errorf("beyond the end: %v", f.Err())
	}
}

func TestWindowFollowsTheConsumer(t *testing.T) {
	for _, c := range []struct {
		name     string
		pause    time.Duration
		min, max int64
	}{
		{"fast", time.Microsecond, maxWindow / 2, maxWindow},
		{"slow", time.Second, 1, InitialCredit},
	} {
		var w Window
		now, balance, random := time.Unix(1, 0), int64(InitialCredit), rand.New(rand.NewPCG(1, 2))
		for range 1000 {
			n := 1 + random.IntN(30_000)
			now = now.Add(c.pause)
			balance += w.Consumed(n, now) - int64(n)
			if balance <= 0 {
				t.Fatalf("%s: all elements are consumed, but the sender's balance is %d", c.name, balance)
			}
		}
		if balance < c.min || balance > c.max {
			t.Errorf("%s: the balance is %d, want %d to %d", c.name, balance, c.min, c.max)
		}
	}
}

func FuzzReader(f *testing.F) {
	f.Add([]byte{0, 0, 0, 1, 7})
	f.Add([]byte{0x3f, 0xff, 0xff, 0xff, 2, 1})
	f.Add(append([]byte{0, 0, 0, 19, 9}, Body{}.Text("ab").Int(1)...))
	f.Fuzz(func(t *testing.T, stream []byte) {
		r := NewReader(bytes.NewReader(stream))
		again := write(t, func(w *Writer) {
			for {
				kind, body, err := r.Next()
				if err != nil {
					return
				}
				w.Send(kind, body)
				if h, payload, err := ParseElement(body); err == nil && !bytes.Equal(append(h.Append(nil), payload...), body) {
					t.Errorf("the element %x has the header %+v", body, h)
				}
				if fields := Parse(body); len(fields.Text()) > len(body) {
					t.Errorf("a field of %x is longer than the body", body)
				}
			}
		})
		if !bytes.HasPrefix(stream, again) {
			t.Errorf("read %x from %x", again, stream)
		}
	})
}
