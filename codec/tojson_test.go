package codec_test

import (
	"encoding/json"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/change"
)

func TestAvroIsResolvedToJSON(t *testing.T) {
	type (
		Origin struct{ Shop string }
		Extra  struct{ Tags []string }
		stored struct {
			*Origin
			Extra
			At     time.Time
			Price  float64
			Secret uint64
			Raw    json.RawMessage
			Old    int
		}
		wanted struct {
			*Origin
			Extra
			At     time.Time
			Price  float64
			Secret uint64 `json:"-"`
			Raw    json.RawMessage
			ByHour map[int]int64
		}
	)
	old, err := codec.Avro[stored]()
	if err != nil {
		t.Fatal(err)
	}
	c, err := codec.Resolve(codec.JSON[wanted](), old.Format())
	if err != nil {
		t.Fatal(err)
	}
	if notes := change.NotesOf(c); len(notes) != 2 || !strings.Contains(fmt.Sprint(notes), "warning: field Old is dropped") {
		t.Errorf("want notes on ByHour and Old, got %q", notes)
	}
	convert := func(v stored) (wanted, error) {
		b, err := old.Append(nil, v)
		if err != nil {
			t.Fatal(err)
		}
		return c.Decode(b)
	}
	at := time.Unix(5, 7).In(time.FixedZone("", 5400))
	got, err := convert(stored{Origin: &Origin{"s"}, Extra: Extra{[]string{"t"}}, At: at, Price: 0.1})
	if err != nil || got.Shop != "s" || len(got.Tags) != 1 || !got.At.Equal(at) || got.Price != 0.1 {
		t.Errorf("got %+v, %v", got, err)
	}
	for _, lossy := range []stored{{Origin: &Origin{"\xff"}}, {Price: math.NaN()}, {Secret: 1}} {
		if got, err := convert(lossy); err == nil {
			t.Errorf("%+v becomes %+v without an error", lossy, got)
		}
	}
}

func TestJSONIsResolvedToAvroWithoutChangingValues(t *testing.T) {
	type wanted struct {
		Prices map[string][]float32
		Total  *float64
		Pair   [2]int
	}
	c, err := codec.Avro[wanted]()
	if err == nil {
		c, err = codec.Resolve(c, codec.JSON[wanted]().Format())
	}
	if err != nil {
		t.Fatal(err)
	}
	for stored, kept := range map[string]bool{
		`{"Prices":{"a":[0.1,1073741824],"b":null},"Total":null,"Pair":[1,2],"Old":null}`: true,

		`{"Prices":{"a":[123456789]}}`: false,
		`{"total":9007199254740993}`:   false,
		`{"Pair":[1,2,3]}`:             false,
		`{"Pair":[1,null]}`:            false,
	} {
		if got, err := c.Decode([]byte(stored)); (err == nil) != kept {
			t.Errorf("%s becomes %+v, %v", stored, got, err)
		}
	}
}
