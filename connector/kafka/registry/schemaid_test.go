//go:build long

package registry

import (
	"errors"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/internal/badrecord"
	"github.com/weirstream/weir/internal/testutil/expect"
)

const shippedSchema = `{"type":"record","name":"shop.Shipped","fields":[
	{"name":"order","type":"string"},{"name":"express","type":"boolean"},{"name":"note","type":["null","string"]},
	{"name":"fee","type":"long"},{"name":"retries","type":"int"},{"name":"carrier","type":["null","string"]},
	{"name":"at","type":"long"}]}`

// shipment returns a valid record of schema 1. After its first string, false and null look like the start of an id.
// Without a fee, that id is 2, and the remaining bytes are a valid deposit.
func shipment(t *testing.T, fee int) []byte {
	return record(t, 1, shippedSchema, map[string]any{
		"order": "o-17", "express": false, "note": nil, "fee": fee, "retries": 0, "carrier": "post", "at": 1 << 40,
	})
}

func errorOf[T any](c codec.Codec[T]) func([]byte) error {
	return func(src []byte) error {
		_, err := c.Decode(src)
		return err
	}
}

func TestAValidRecordHasNoSecondID(t *testing.T) {
	s := newServer(t)
	s.SeedSchema("a", 1, 1, sr.Schema{Schema: shippedSchema})
	s.SeedSchema("b", 1, 2, sr.Schema{Schema: depositedSchema})
	skipping, err := AvroOneOf[accountEvent](s.client(), SkipUnknownTypes())
	expect.NoError(t, err)
	refusing, err := AvroOneOf[accountEvent](s.client())
	expect.NoError(t, err)
	for name, decode := range map[string]func([]byte) error{
		"skipping": errorOf(skipping), "refusing": errorOf(refusing), "one type": errorOf(newAvro[Deposited](t, s.client())),
	} {
		for fee := range 200 {
			if err := decode(shipment(t, fee)); err == nil || errors.Is(err, badrecord.ErrSkippedType) != (name == "skipping") {
				t.Fatalf("%s: the shipment with the fee %d gives %v", name, fee, err)
			}
		}
	}
	if n := s.count("GET /schemas/ids/1"); n != 3 || len(s.asked) != 1 {
		t.Errorf("want one request of each codec, got %v", s.asked)
	}
}

func TestStaleHeadersWithSeveralTypes(t *testing.T) {
	const unknown, known, large = 1, 2, 1 << 30
	for _, format := range []struct {
		newCodec                newEventCodec
		kind                    sr.SchemaType
		frozen, deposited, data string
	}{
		{AvroOneOf[accountEvent], sr.TypeAvro, frozenSchema, depositedSchema, "\x02k\x0e"},
		{JSONOneOf[accountEvent], sr.TypeJSON, `{"title":"bank.Frozen"}`, `{"title":"bank.Deposited"}`, `{"Key":"k","N":7}`},
	} {
		s := newServer(t)
		s.SeedSchema("a", 1, unknown, sr.Schema{Schema: format.frozen, Type: format.kind})
		s.SeedSchema("b", 1, known, sr.Schema{Schema: format.deposited, Type: format.kind})
		s.SeedSchema("c", 1, large, sr.Schema{Schema: format.deposited + " ", Type: format.kind})
		c, err := format.newCodec(s.client(), SkipUnknownTypes())
		expect.NoError(t, err)
		for _, id := range []int{known, large} {
			got, err := c.Decode(slices.Concat(prefix(unknown), prefix(id), []byte(format.data)))
			if err != nil || got.Deposited == nil || *got.Deposited != (Deposited{"k", 7}) {
				t.Errorf("%v: a deposit of schema %d after the header of an unknown type gives %+v, %v", format.kind, id, got, err)
			}
		}
		_, err = c.Decode(slices.Concat(prefix(known), prefix(unknown), []byte(format.data)))
		expect.ErrorIs(t, err, badrecord.ErrSkippedType)
	}
}
