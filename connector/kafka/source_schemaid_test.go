package kafka

import (
	"strings"
	"testing"
)

func TestSchemaIDIsNotRepeated(t *testing.T) {
	parallel(t)
	const two, three = "\x00\x00\x00\x00\x02", "\x00\x00\x00\x00\x03"
	guid := "\x01" + strings.Repeat("g", 16)
	for name, test := range map[string]struct{ header, data, want string }{
		"same number":     {two, two + "v", two + "v"},
		"same GUID":       {guid, guid + "v", guid + "v"},
		"message indexes": {two + "\x02\x02", two + "\x00v", two + "\x00v"},
		"no id":           {two, "v", two + "v"},
		"other number":    {two, three + "v", two + three + "v"},
		"part of a GUID":  {guid, guid[:5] + "v", guid + guid[:5] + "v"},
		"truncated id":    {two[:3], two + "v", two[:3]},
	} {
		r := Record{Key: []byte(test.data), Value: []byte(test.data), Headers: []Header{
			{keySchemaHeader, []byte(test.header)}, {valueSchemaHeader, []byte(test.header)},
		}}
		if key, value := string(r.KeyWithSchemaID()), string(r.ValueWithSchemaID()); key != test.want || value != test.want {
			t.Errorf("%s: the key is %q and the value %q, want %q", name, key, value, test.want)
		}
	}
}
