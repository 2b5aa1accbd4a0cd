//go:build long

package protobuf_test

// These tests cover state with messages that have JSON methods.

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"math"
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/structpb"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/acccodec"
	"github.com/weirstream/weir/internal/state/accformat"
	"github.com/weirstream/weir/internal/state/anycodec"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/golden"
	"github.com/weirstream/weir/internal/testutil/prototest/trippb"
)

type booking struct {
	Tickets []*trippb.Ticket
	Extra   *structpb.Value
}

func booked() booking {
	return booking{[]*trippb.Ticket{{Owner: "ann"}, nil}, structpb.NewNumberValue(88)}
}

// state-json-v1.txt is from release cb3a4c40, which called the JSON methods. Each file has the schemas of state and of
// rows, each with the bytes of a value.
func TestGoldenMessagesWithJSONMethods(t *testing.T) {
	state, rows := inState[booking](t), anycodec.TypeOf[booking]().Row()
	var text []byte
	for _, c := range []*anycodec.Codec{state, rows} {
		text = fmt.Appendf(text, "%s\n%x\n", c.Format.Schema, encode(t, c, booked()))
	}
	wire := golden.File(t, "testdata/state-json-v2.txt", text)
	if !bytes.Equal(wire, text) {
		t.Errorf("got\n%s\nwant\n%s", text, wire)
	}
	lines := strings.Split(string(golden.File(t, "testdata/state-json-v1.txt", nil))+string(wire), "\n")
	if got := state.DefaultFormat().Schema; got != lines[0] {
		t.Errorf("the replaced codec has the schema %s, want %s", got, lines[0])
	}
	for i := 0; i < 8; i += 2 {
		src, err := hex.DecodeString(lines[i+1])
		expect.NoError(t, err)
		for _, c := range []*anycodec.Codec{state, rows} {
			got, err := restore[booking](c, codec.Format{ID: "avro", Version: 1, Schema: lines[i]}, src)
			if err != nil || !same(got, booked()) {
				t.Errorf("line %d: got %v, %v, want %v", i+1, got, err, booked())
			}
		}
	}
}

func TestMessageWithJSONMethodsKeepsWhatJSONLoses(t *testing.T) {
	want := booked()
	want.Tickets[0].ProtoReflect().SetUnknown([]byte{0x78, 1})
	want.Extra = structpb.NewNumberValue(math.NaN())
	for _, c := range []*anycodec.Codec{inState[booking](t), anycodec.TypeOf[booking]().Row()} {
		for now, before := range map[string]string{
			`"name":"owner"`: `"name":"holder"`,
			// The messages have gained their JSON methods since.
			schema.Form{Base: schema.MessageJSONBase}.Doc(): schema.Form{Base: schema.NoBase}.Doc(),
		} {
			stored := c.Format
			stored.Schema = strings.Replace(stored.Schema, now, before, 1)
			got, err := restore[booking](c, stored, encode(t, c, want))
			if err != nil || !same(got, want) || stored == c.Format {
				t.Errorf("from %s: got %v, %v, want %v", before, got, err, want)
			}
		}
	}
}

func TestStoredJSONWarnsOfDroppedMembers(t *testing.T) {
	wire := inState[booking](t)
	old := wire.Replaced
	src := encode(t, old, booked())
	log := captureLog(t)
	decode, notes, err := wire.Resolve(old.Format)
	expect.NoError(t, err)
	if len(notes) != 1 || notes[0].Kind != change.Caution || !strings.Contains(notes[0].Text, "Ticket") {
		t.Errorf("the notes are %v", notes)
	}
	for _, name := range []string{"owner", "buyer", "buyer"} {
		expect.NoError(t, decode(bytes.Replace(src, []byte("owner"), []byte(name), 1), erased.RefTo(new(booking))))
	}
	if got := log.String(); strings.Count(got, "is dropped") != 1 || !strings.Contains(got, "buyer") {
		t.Errorf("the log is %q", got)
	}
}

// A restore cannot convert the records of agg.Top inside an aggregator of the user.
func TestUnconvertedRecordsAreReadInBothForms(t *testing.T) {
	readsBothForms(t, booked().Tickets)
	readsBothForms(t, booked().Extra)
}

// Nor can it convert the accumulator of agg.Reduce in an agg.Pair inside such an aggregator.
func TestUnconvertedAccumulatorsAreReadInBothForms(t *testing.T) {
	typ := anycodec.TypeOf[booking]()
	coder, err := acccodec.New(typ, nil)
	expect.NoError(t, err)
	for _, writer := range []*anycodec.Codec{typ.Row(), typ.Row().Replaced} {
		var got booking
		err := coder.Load(erased.RefTo(&got), accformat.AppendEncoded(nil, encode(t, writer, booked())))
		if err != nil || !same(got, booked()) {
			t.Errorf("got %v, %v, want %v", got, err, booked())
		}
	}
}

func readsBothForms[T any](t *testing.T, want T) {
	t.Helper()
	c := inState[T](t)
	for _, writer := range []*anycodec.Codec{c, c.Replaced} {
		var got T
		if err := c.ReadingReplaced().Decode(encode(t, writer, want), erased.RefTo(&got)); err != nil || !same(got, want) {
			t.Errorf("got %v, %v, want %v", got, err, want)
		}
	}
}
