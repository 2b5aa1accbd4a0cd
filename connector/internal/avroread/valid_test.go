package avroread

import (
	"testing"

	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestValidator(t *testing.T) {
	for _, c := range []struct{ schema, valid, invalid string }{
		{`"boolean"`, "\x01", "\x02"},
		{`"boolean"`, "\x00", ""},
		{`"int"`, "\xfe\xff\xff\xff\x0f", "\x80\x80\x80\x80\x10"},
		{`"long"`, "\x80\x80\x80\x80\x10", "\x02\x02"},
		{`{"type":"enum","name":"E","symbols":["A","B"]}`, "\x02", "\x04"},
		{`["null","string"]`, "\x02\x02a", "\x02\x04a"},
		{`{"type":"array","items":"long"}`, "\x01\x02\x0e\x00", "\x01\x04\x0e\x00"},
	} {
		s, err := Parse(c.schema)
		expect.NoError(t, err)
		if isValid := s.Validator(); !isValid([]byte(c.valid)) || isValid([]byte(c.invalid)) {
			t.Errorf("%s: want %q to be valid, and not %q", c.schema, c.valid, c.invalid)
		}
	}
}
