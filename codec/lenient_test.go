package codec_test

import (
	"bytes"
	"encoding"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestErrorOfALongNumberNamesTheLimit(t *testing.T) {
	for _, into := range []encoding.TextUnmarshaler{new(codec.LenientFloat), new(codec.LenientInt), new(codec.UnixMillis)} {
		expect.NoError(t, into.UnmarshalText(bytes.Repeat([]byte("0"), 1024)))
		expect.Error(t, into.UnmarshalText(bytes.Repeat([]byte("0"), 1025)), "limit of 1024 bytes")
	}
}
