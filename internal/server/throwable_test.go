package server

import (
	"strings"
	"testing"
)

// scripts/flink/client.sh checks that Java reads the whole object.
func TestJavaStrings(t *testing.T) {
	t.Parallel()
	longest := strings.Repeat("x", 65535)
	for text, want := range map[string]string{
		"":            "\x74\x00\x00",
		"aé€":         "\x74\x00\x06aé€",
		"\x00":        "\x74\x00\x02\xc0\x80",
		"\U0001F600":  "\x74\x00\x06\xed\xa0\xbd\xed\xb8\x80",
		"\xff":        "\x74\x00\x03\xef\xbf\xbd",
		longest:       "\x74\xff\xff" + longest,
		longest + "x": "\x7c\x00\x00\x00\x00\x00\x01\x00\x00" + longest + "x",
		// The encoded length decides, not the length in UTF-8.
		longest[1:] + "\x00": "\x7c\x00\x00\x00\x00\x00\x01\x00\x00" + longest[1:] + "\xc0\x80",
	} {
		if got := string(appendJavaString(nil, text)); got != want {
			t.Errorf("%.20q (%d bytes) is encoded as %.20q, want %.20q", text, len(text), got, want)
		}
	}
}
