//go:build long

package registry

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/jobcontext"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// movement has the fields of deposits and withdrawals, and the name of neither.
type movement Deposited

func wantOtherType[T any](t *testing.T, c codec.Codec[T], src []byte, parts ...string) {
	t.Helper()
	_, err := c.Decode(src)
	expect.Error(t, err, append(parts, "OneOf", "registry.AcceptRecords")...)
	if !errors.Is(err, connector.ErrFatal) || !errors.Is(err, codec.ErrUnavailable) {
		t.Errorf("a source may skip the record: %v", err)
	}
}

func wantAccepted[T any](t *testing.T, c codec.Codec[T], records ...[]byte) {
	t.Helper()
	for _, src := range records {
		_, err := c.Decode(src)
		expect.NoError(t, err)
	}
}

func TestCodecOfOneTypeRefusesASecondName(t *testing.T) {
	s := newServer(t)
	for _, test := range []struct {
		newCodec func(*Registry, ...Option) (codec.Codec[movement], error)
		records  [][]byte
	}{
		{Avro[movement], s.roundTripEvents(AvroOneOf[accountEvent], RecordNameStrategy())},
		{Avro[movement], s.roundTripEvents(AvroOneOf[accountEvent], Subject("union"))},
		{JSON[movement], s.roundTripEvents(JSONOneOf[accountEvent], TopicRecordNameStrategy("json"))},
	} {
		with := func(opts ...Option) codec.Codec[movement] {
			c, err := test.newCodec(s.client(), opts...)
			expect.NoError(t, err)
			return c
		}
		deposit, withdrawal := test.records[0], test.records[1]
		c := with()
		for range 2 {
			wantAccepted(t, c, deposit)
			wantOtherType(t, c, withdrawal, "Withdrawn", "Deposited")
		}
		wantAccepted(t, with(AcceptRecords("bank.Deposited", "Withdrawn")), deposit, withdrawal)
		wantAccepted(t, with(AcceptRecords("*")), deposit, withdrawal)
		wantOtherType(t, with(AcceptRecords("Deposited")), withdrawal, "Withdrawn")
	}
}

func TestUnionShowsWhichRecordIsMeant(t *testing.T) {
	s := newServer(t)
	records := s.roundTripEvents(AvroOneOf[accountEvent], Subject("union"))
	c := newAvro[Deposited](t, s.client())
	wantOtherType(t, c, records[1], "Withdrawn")
	wantAccepted(t, c, records[0])
	wantAccepted(t, newAvro[map[string]any](t, s.client()), records...)
}

func TestNamespacesAndAliasesAreOneType(t *testing.T) {
	s := newServer(t)
	var records [][]byte
	for i, name := range []string{`"bank.Deposited"`, `"other.Deposited"`, `"Paid","aliases":["bank.Deposited"]`} {
		schema := `{"type":"record","name":` + name + `,` + keyAndN
		s.SeedSchema("s", i+1, i+1, sr.Schema{Schema: schema})
		records = append(records, record(t, i+1, schema, Deposited{"k", 1}))
	}
	wantAccepted(t, newAvro[movement](t, s.client()), records...)
	wantAccepted(t, newAvro[movement](t, s.client()), records[2], records[0])
}

func TestEachSourceHasItsOwnType(t *testing.T) {
	s := newServer(t)
	records := s.roundTripEvents(AvroOneOf[accountEvent], RecordNameStrategy())
	shared := newAvro[movement](t, s.client()).(codec.ContextBinder[movement])
	subtaskOf := func(source string) codec.Codec[movement] {
		return shared.WithContext(jobcontext.With(t.Context(), func(v *jobcontext.Values) {
			v.RecordNames = jobcontext.NewRecordNames(source)
		}))
	}
	wantAccepted(t, subtaskOf("deposits"), records[0])
	wantAccepted(t, subtaskOf("withdrawals"), records[1])
	wantOtherType(t, subtaskOf("deposits"), records[1])
	wantAccepted(t, shared.WithContext(t.Context()), records[:2]...) // as in a write-ahead log
}

func TestAcceptRecordsIsChecked(t *testing.T) {
	r := newServer(t).client()
	_, err := Avro[movement](r, AcceptRecords("["))
	expect.Error(t, err, `AcceptRecords("[")`)
	_, err = AvroOneOf[accountEvent](r, AcceptRecords("a"))
	expect.Error(t, err, "only for registry.Avro")
}
