//go:build long

package stored

import (
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec/protobuf"
	"github.com/weirstream/weir/internal/testutil/prototest/trippb"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/table"
	"github.com/weirstream/weir/window"
)

// messageValue holds Protobuf messages in every position.
type messageValue struct {
	*wrapperspb.StringValue
	Fleet  string
	At     time.Time
	Trips  []*trippb.Trip
	ByID   map[int32]*trippb.Trip
	Inline [1]trippb.Ticket
	Parts  []*messageValue
}

// fillMessage gives an empty message random contents, which may include an unknown field.
func fillMessage(r *rand.Rand, m protoreflect.Message, depth int) {
	fields := m.Descriptor().Fields()
	for i := 0; i < fields.Len() && depth < 6; i++ {
		switch f := fields.Get(i); {
		case r.IntN(3) == 0:
		case f.IsMap():
			entries := m.Mutable(f).Map()
			entries.Set(protoreflect.ValueOfString(choose(r, "", "k")).MapKey(), randomField(r, f.MapValue(), entries.NewValue(), depth))
		case f.IsList():
			list := m.Mutable(f).List()
			for range 1 + r.IntN(2) {
				list.Append(randomField(r, f, list.NewElement(), depth))
			}
		default:
			m.Set(f, randomField(r, f, m.NewField(f), depth))
		}
	}
	m.SetUnknown(choose(r, nil, nil, []byte{0x78, byte(r.IntN(128))}))
}

// randomField returns a value of the type of empty.
func randomField(r *rand.Rand, f protoreflect.FieldDescriptor, empty protoreflect.Value, depth int) protoreflect.Value {
	if f.Message() != nil {
		fillMessage(r, empty.Message(), depth+1)
		return empty
	}
	return protoreflect.ValueOf(map[protoreflect.Kind]any{
		protoreflect.BoolKind: r.IntN(2) == 0, protoreflect.EnumKind: protoreflect.EnumNumber(r.IntN(30)), protoreflect.Int32Kind: -r.Int32(),
		protoreflect.DoubleKind: choose(r, r.NormFloat64(), math.NaN()), protoreflect.StringKind: choose(r, "", "Köln"), protoreflect.BytesKind: []byte{0xf7, 0},
	}[f.Kind()])
}

func describeMessage(v reflect.Value) string {
	addressable := reflect.New(v.Type())
	addressable.Elem().Set(v)
	return fmt.Sprintf("%x", must(proto.MarshalOptions{Deterministic: true}.Marshal(addressable.Interface().(proto.Message))))
}

func TestMessageAloneIsARecordAndAnAccumulator(t *testing.T) {
	type name = *wrapperspb.StringValue
	join := func(a, b name) name { return wrapperspb.String(a.GetValue() + b.GetValue()) }
	minute := window.Tumbling(time.Minute)
	h := streamtest.New(t, func(in stream.Stream[name]) stream.Stream[name] {
		return stream.Union(
			stream.ApplyAll(in, "records", minute, func(_ window.Span, all []name, emit func(name)) error {
				emit(join(all[0], all[1]))
				return nil
			}),
			stream.Aggregate(stream.KeyBy(in, func(name) int { return 0 }), "reduced", minute, agg.Reduce(join),
				func(_ int, _ window.Span, joined name) name { return joined }))
	})
	h.PushAt(time.Unix(0, 0), wrapperspb.String("ann"))
	h = h.Restore(h.Snapshot())
	h.PushAt(time.Unix(1, 0), wrapperspb.String("bob"))
	h.End()
	h.Expect(wrapperspb.String("annbob"), wrapperspb.String("annbob"))
}

//nolint:govet // The row holds a message by value on purpose, so passing the row copies that message.
func TestEqualMessagesAreAnUnchangedRow(t *testing.T) {
	row := func(id int, name string) (v messageValue) {
		v.Fleet = fmt.Sprint(id)
		v.Parts = []*messageValue{{StringValue: wrapperspb.String(name)}}
		v.Trips = []*trippb.Trip{{Name: name}}
		return v
	}
	h := streamtest.New(t, func(in stream.Stream[messageValue]) stream.Stream[returned] {
		rows := table.Latest(stream.KeyBy(in, func(v messageValue) int { return len(v.Fleet) }), "rows")
		return stream.Map(table.Changes(rows, "changes"), func(c table.Change[int, messageValue]) returned { return returned{"new", c.New} })
	})
	h.Push(row(1, "ann"), row(10, "bob"))
	h.Expect(returned{"new", new(row(1, "ann"))}, returned{"new", new(row(10, "bob"))})
	h = h.Rescale(16)
	equal := row(1, "ann")
	equal.Trips[0].Delays = []int32{}
	proto.Size(equal.Parts[0].StringValue) // It fills the caches.
	h.Push(equal, row(10, "bob"), row(10, "eve"))
	h.Expect(returned{"new", new(row(10, "eve"))})
}

func TestStateOfMessagesGainsAndLosesItsCodec(t *testing.T) {
	t.Parallel()
	appending := func(opts ...state.Option) func(*state.Registry) step {
		return updating(func(m **wrapperspb.StringValue, record int64) string {
			*m = wrapperspb.String(fmt.Sprint((*m).GetValue(), record))
			return (*m).GetValue()
		}, opts...)
	}
	dir, given := t.TempDir(), state.Codec(protobuf.For(&wrapperspb.StringValue{}))
	wantLines(t, deployProcess(t, dir, appending(given), []int64{1}), "1")
	wantLines(t, deployProcess(t, dir, appending(), []int64{1, 2}), "12")
	wantLines(t, deployProcess(t, dir, appending(given), []int64{1, 2, 3}), "123")
}
