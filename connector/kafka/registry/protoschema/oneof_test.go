package protoschema

import (
	"net/http"
	"reflect"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/proto"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/internal/badrecord"
	"github.com/weirstream/weir/connector/kafka/registry"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/prototest/trippb"
)

type tripEvent struct {
	Trip   *trippb.Trip
	Stop   *trippb.Stop
	Ticket *trippb.Ticket
}

// tripEvents returns one event of each type. The first two have the same bytes.
func tripEvents() []tripEvent {
	return []tripEvent{{Trip: &trippb.Trip{Name: "a"}}, {Stop: &trippb.Stop{Name: "a"}}, {Ticket: &trippb.Ticket{Owner: "ann"}}}
}

func sameTrip(a, b tripEvent) bool {
	return proto.Equal(a.Trip, b.Trip) && proto.Equal(a.Stop, b.Stop) && proto.Equal(a.Ticket, b.Ticket)
}

func newClient(t testing.TB, url string) *registry.Registry {
	r, err := registry.New(sr.URLs(url))
	expect.NoError(t, err)
	return r
}

func encodeAll[T any](t testing.TB, c codec.Codec[T], values ...T) (records [][]byte) {
	t.Helper()
	for _, v := range values {
		src, err := c.Append(nil, v)
		expect.NoError(t, err)
		records = append(records, src)
	}
	return records
}

func wantDecoded[T any](t *testing.T, c codec.Codec[T], records [][]byte, want []T, same func(a, b T) bool) {
	t.Helper()
	for i := range want {
		if got, err := c.Decode(records[i]); err != nil || !same(got, want[i]) {
			t.Errorf("record %q gives %v, %v, want %v", records[i], got, err, want[i])
		}
	}
}

func TestOneOfWithEachStrategy(t *testing.T) {
	s := newFake(t)
	for subject, option := range map[string]registry.Option{
		"a-value":          registry.Subject("a-value"),
		"weir.test.Stop":   registry.RecordNameStrategy(),
		"a-weir.test.Stop": registry.TopicRecordNameStrategy("a"),
	} {
		for _, opts := range [][]registry.Option{{option}, {option, registry.LookUp()}, {option, registry.UseLatest()}} {
			c, err := OneOf[tripEvent](newClient(t, s.URL()), opts...)
			expect.NoError(t, err)
			wantDecoded(t, c, encodeAll(t, c, tripEvents()...), tripEvents(), sameTrip)
		}
		if !s.SubjectExists(subject) {
			t.Errorf("the subject %s is missing", subject)
		}
	}
}

func TestOneOfSkipsOnlyUnknownMessages(t *testing.T) {
	s := newFake(t)
	const text = `syntax = "proto3"; package weir.test; message Delay {} message Stop { int32 name = 1; }`
	s.SeedSchema("a", 1, 1, sr.Schema{Schema: text, Type: sr.TypeProtobuf})
	c, err := OneOf[tripEvent](newClient(t, s.URL()), registry.SkipUnknownTypes())
	expect.NoError(t, err)
	_, err = c.Decode([]byte("\x00\x00\x00\x00\x01\x00"))
	expect.ErrorIs(t, err, badrecord.ErrSkippedType)
	_, err = c.Decode([]byte("\x00\x00\x00\x00\x01\x02\x02\x08\x01"))
	wantError(t, err, ofRecord, "cannot be read as string")
	_, err = messageName(reflect.TypeFor[*transfer]())
	expect.Error(t, err, "is not a message")
}

// The index 0 of the first message and the four bytes after it look like a schema id.
func TestOnlyAnInvalidMessageHasASecondID(t *testing.T) {
	s := newFake(t)
	const text = `syntax = "proto3"; package weir.test; message Delay { string why = 1; } message Stop { string name = 1; }`
	const header = "\x00\x00\x00\x00\x01"
	s.SeedSchema("a", 1, 1, sr.Schema{Schema: text, Type: sr.TypeProtobuf})
	var requests atomic.Int64
	s.Intercept(func(http.ResponseWriter, *http.Request) bool {
		requests.Add(1)
		return false
	})
	for _, opts := range [][]registry.Option{nil, {registry.SkipUnknownTypes()}} {
		c, err := OneOf[tripEvent](newClient(t, s.URL()), opts...)
		expect.NoError(t, err)
		_, err = c.Decode([]byte(header + "\x00\x0a\x04snow"))
		expect.Error(t, err, "weir.test.Delay")
		got, err := c.Decode([]byte(header + "\x00" + header + "\x02\x02\x0a\x01a"))
		if err != nil || got.Stop.GetName() != "a" {
			t.Errorf("a stop after the header of a delay gives %v, %v", got, err)
		}
		if n := requests.Swap(0); n != 1 {
			t.Errorf("%d requests for one schema", n)
		}
	}
}

type transfer struct {
	ID, Account, Currency string
	Cents                 int64
	At                    time.Time
}

type accountEvent struct {
	Deposited *transfer `record:"bank.Deposited"`
	Withdrawn *transfer `record:"bank.Withdrawn"`
	Refunded  *transfer `record:"bank.Refunded"`
}

func accountEvents() []accountEvent {
	v := &transfer{"7f3a9c2e-1b4d", "DE02120300000000202051", "EUR", 1999, time.UnixMilli(1709296200123).UTC()}
	return []accountEvent{{Deposited: v}, {Withdrawn: v}, {Refunded: v}}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
