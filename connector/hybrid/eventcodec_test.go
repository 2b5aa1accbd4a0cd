package hybrid

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
)

type sequence = connector.Source[int64, datagen.Split, datagen.Enumeration]

// prefixing is a source whose events are strings, and whose codec depends on its start position.
type prefixing struct {
	sequence
	prefix string
}

func (p prefixing) AppendEvent(dst []byte, event any) ([]byte, error) {
	return append(dst, p.prefix+event.(string)...), nil
}

func (p prefixing) DecodeEvent(src []byte) (any, error) {
	return strings.TrimPrefix(string(src), p.prefix), nil
}

// nestedChain has a source without a codec, and then a chain whose second source is created at the
// switch.
func nestedChain() *Source[int64] {
	plain := datagen.FromSlice([]int64{1})
	return Then(New(plain), ThenAt(New(plain), Switch[int64, datagen.Split, datagen.Enumeration]{
		Source: func(position []byte) (sequence, error) { return prefixing{plain, string(position)}, nil },
	}))
}

var allEvents = []any{
	helloEvent{}, readyEvent{2}, beginEvent{1, nil}, beginEvent{1, []byte{}}, beginEvent{1, []byte("at")}, noMoreEvent{1},
	finishedEvent{1, 2}, requestEvent{1, "host"}, customEvent{1, nil, readyEvent{1}},
	customEvent{1, nil, customEvent{1, []byte("at"), "text"}},
}

func TestEventsArriveEqual(t *testing.T) {
	for _, want := range allEvents {
		data, err := nestedChain().AppendEvent(nil, want)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := nestedChain().DecodeEvent(data); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("got %#v, %v; want %#v", got, err, want)
		}
	}
	if _, err := nestedChain().AppendEvent(nil, customEvent{0, nil, "text"}); !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("an event of a source without a codec: %v", err)
	}
}

func FuzzDecodeEvent(f *testing.F) {
	chain := nestedChain()
	for _, event := range allEvents {
		data, err := chain.AppendEvent(nil, event)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		event, err := chain.DecodeEvent(data)
		if err != nil {
			return
		}
		if _, err := chain.AppendEvent(nil, event); err != nil {
			t.Errorf("%#v: %v", event, err)
		}
	})
}
