package rowloss

import (
	"encoding/json"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/anycodec"
)

type Part struct {
	Cost  int64    `json:"-"`
	Tags  []string `json:",omitempty"`
	Parts map[string][]*Part
}

type cached struct {
	Name  string
	Cache int64 `avro:"-"`
}

func TestRowsOfEarlierReleases(t *testing.T) {
	type plain struct {
		Lock sync.Mutex `avro:"-" json:"-"`
		At   time.Time
		Note *string
	}
	type optional struct {
		Tags []string `json:",omitempty"`
	}
	flat, lists := codec.Format{ID: "avro", Schema: `{"name":"map"}`}, codec.Format{ID: "avro", Schema: `{"type":"array"}`}
	rowForm, text := codec.Format{ID: "avro", Schema: lists.Schema + schema.RowDoc}, codec.Format{ID: "json"}
	for _, c := range []struct {
		rows   *anycodec.Type
		stored codec.Format
		want   string
	}{
		{anycodec.TypeOf[plain](), lists, ""},
		{anycodec.TypeOf[plain](), text, ""},
		{anycodec.TypeOf[Part](), lists, merged("Tags")},
		{anycodec.TypeOf[Part](), flat, ""},
		{anycodec.TypeOf[Part](), rowForm, ""},
		{anycodec.TypeOf[Part](), text, omitted("Cost")},
		{anycodec.TypeOf[Part](), codec.Format{ID: "own"}, ""},
		{anycodec.TypeOf[struct{ *Part }](), flat, merged("Part")},
		{anycodec.TypeOf[[]cached](), rowForm, omitted("Cache")},
		{anycodec.TypeOf[[]cached](), text, ""},
		{anycodec.TypeOf[optional](), text, merged("Tags")},
		{anycodec.TypeOf[struct{ Doc json.RawMessage }](), text, merged("Doc")},
		{anycodec.TypeOf[[]byte](), codec.Format{ID: "bytes"}, merged("")},
	} {
		if got := Of(c.rows, nil).InEarlierRelease(c.stored).Cause; got != c.want {
			t.Errorf("%v in %v: got %q, want %q", c.rows.Reflect, c.stored, got, c.want)
		}
	}
}

func TestJSONLosesOnlySomeValues(t *testing.T) {
	check := Of(anycodec.TypeOf[Part](), anycodec.Of(codec.JSON[Part]())).Check
	for want, row := range map[string]Part{
		"":              {Tags: []string{"a"}, Parts: map[string][]*Part{"a": {nil, {}}}},
		merged("Tags"):  {Tags: []string{}},
		omitted("Cost"): {Parts: map[string][]*Part{"a": {{}, {Cost: 1}}}},
	} {
		if got := check(erased.RefTo(&row)); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestAnOmittedFieldCountsUnlessItIsZero(t *testing.T) {
	check := Of(anycodec.TypeOf[cached](), nil).Check
	for want, row := range map[string]cached{"": {Name: "a"}, omitted("Cache"): {Cache: 1}} {
		if got := check(erased.RefTo(&row)); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

type maskedCard string

func (maskedCard) MarshalText() ([]byte, error) { return []byte("****"), nil }

func TestMaskedValuesOfAnEarlierReleaseAreNotWhole(t *testing.T) {
	type payment struct{ Card *maskedCard }
	for _, id := range []string{"json", "avro"} {
		got := Of(anycodec.TypeOf[payment](), nil).InEarlierRelease(codec.Format{ID: id, Version: 1})
		if got.Cause != "rowloss.maskedCard was stored by a marshaler that has no unmarshaler" || got.Lasting {
			t.Errorf("%s: the loss is %+v", id, got)
		}
	}
}
