package setaside

import (
	"bytes"
	_ "embed"
	"errors"
	"strings"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/storage"
)

//go:embed testdata/committable-1.json
var version1 []byte

func TestGoldenCommittable(t *testing.T) {
	c, err := committableCodec{}.Decode(version1)
	if err != nil {
		t.Fatal(err)
	}
	if again, err := (committableCodec{}).Append(nil, c); err != nil || !bytes.Equal(again, bytes.TrimSpace(version1)) {
		t.Errorf("got %s, %v", again, err)
	}
}

func FuzzCommittable(f *testing.F) {
	f.Add(version1)
	f.Fuzz(func(t *testing.T, data []byte) {
		var codec committableCodec
		if c, err := codec.Decode(data); err == nil {
			data, _ = codec.Append(nil, c)
			if again, err := codec.Decode(data); err != nil || again != c {
				t.Errorf("%v became %v, %v", c, again, err)
			}
		}
	})
}

// unopenedScheme panics if it is opened.
type unopenedScheme struct{ storage.Scheme }

func (unopenedScheme) Schemes() []string { return []string{"s3"} }

type parseContext struct{ connector.CommitterContext }

func (parseContext) Operator() string { return "parse.bad-records" }

func TestEarlierURLIsNotOpenedWithoutItsParameters(t *testing.T) {
	file, err := committableCodec{}.Decode(version1)
	if err != nil {
		t.Fatal(err)
	}
	c, err := (&sink{Options: Options{Schemes: []storage.Scheme{unopenedScheme{}}}}).NewCommitter(parseContext{})
	if err == nil {
		err = c.Commit(t.Context(), []committable{file})
	}
	if !errors.Is(err, connector.ErrFatal) || !strings.Contains(err.Error(), "parameters of its URL; start the job once with the previous value of bad-records.parse.dir") {
		t.Errorf("got %v", err)
	}
}
