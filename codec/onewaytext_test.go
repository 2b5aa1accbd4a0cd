package codec_test

import (
	"strconv"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/testutil/expect"
)

type onlyWritesText int

func (n onlyWritesText) MarshalText() ([]byte, error) { return []byte(strconv.Itoa(int(n))), nil }

type onlyReadsText int

func (n *onlyReadsText) UnmarshalText(text []byte) error {
	v, err := strconv.Atoi(string(text))
	*n = onlyReadsText(v)
	return err
}

// The versions of the Avro library differ here, so the step newest-deps runs this test too.
func TestAvroRefusesFieldsWithOneTextMethod(t *testing.T) {
	_, err := codec.Avro[struct{ N []*onlyWritesText }]()
	expect.Error(t, err, "onlyWritesText", "TextUnmarshaler")
	_, err = codec.Avro[struct {
		At codec.UnixMillis
		N  onlyReadsText
	}]()
	expect.Error(t, err, "onlyReadsText", "TextMarshaler")
}

func TestAvroStoresFieldsWithOneTextMethodByTheirTags(t *testing.T) {
	type tagged struct {
		At codec.UnixMillis `avro:",timestamp-millis"`
		N  onlyReadsText    `avro:",timestamp-millis"`
	}
	c, err := codec.Avro[tagged]()
	expect.NoError(t, err)
	encoded, err := c.Append(nil, tagged{1, 2})
	expect.NoError(t, err)
	if got, err := c.Decode(encoded); err != nil || got != (tagged{1, 2}) {
		t.Errorf("got %+v, %v", got, err)
	}
}
