package kafka

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestLaterKeyWithAnotherColumnIsRefused(t *testing.T) {
	for first, later := range map[string]string{
		`{"id":1,"tenant":1}`: `{"id":1,"org":2}`,
		`{"id" : 1}`:          `{"id" : 1, "org" : 2}`,
	} {
		d := newKeyDecoder(t.Context(), codec.JSON[struct{ ID, Tenant int }](), true)
		if _, err := d.decodeKey(&kgo.Record{Key: []byte(first)}); err != nil {
			t.Fatal(err)
		}
		_, err := d.decodeKey(&kgo.Record{Key: []byte(later)})
		expect.Error(t, err, `the column "org"`)
	}
}
