package protoschema

import (
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/connector/kafka/registry"
	"github.com/weirstream/weir/internal/testutil/storagetest"
)

// newReal returns the URL of the registry that scripts/registry/registry.sh started in
// the directory WEIR_REGISTRY, and a name that no subject begins with.
func newReal(t *testing.T) (url, unused string) {
	t.Helper()
	s := storagetest.NewServer(t, "registry", "WEIR_REGISTRY")
	return "http://" + s.Address + "/apis/ccompat/v7", s.Unused()
}

func TestRealProtobuf(t *testing.T) {
	url, prefix := newReal(t)
	checkRoundTrips(t, url, prefix)
}

func TestRealJSON(t *testing.T) {
	url, subject := newReal(t)
	r, err := registry.New(sr.URLs(url))
	if err != nil {
		t.Fatal(err)
	}
	type order struct {
		ID   string `json:"id"`
		Note *string
	}
	for _, opts := range [][]registry.Option{{registry.Subject(subject)}, {registry.Subject(subject), registry.LookUp()}} {
		c, err := registry.JSON[order](r, opts...)
		if err != nil {
			t.Fatal(err)
		}
		b, err := c.Append(nil, order{ID: "a"})
		if err != nil {
			t.Fatal(err)
		}
		if got, err := c.Decode(b); err != nil || got != (order{ID: "a"}) {
			t.Errorf("got %+v, %v", got, err)
		}
		_, err = newCodec(t, url, sample(t, "shop.Order")).Decode(b)
		wantError(t, err, ofRecord, "of type JSON, not PROTOBUF")
	}
}
