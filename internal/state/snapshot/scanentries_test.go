package snapshot

import (
	"bytes"
	"errors"
	"testing"

	"github.com/weirstream/weir/codec"
)

// The elements of a section are the end of their value, or the section is reported as malformed.
func FuzzEntryScanner(f *testing.F) {
	f.Add([]byte{1, 'k', 5, 1, 1, 'a', 1, 'b'}, false)
	f.Add([]byte{1, 'k', 11, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0}, true)
	f.Fuzz(func(t *testing.T, data []byte, ttl bool) {
		group := NewRawGroup(0, "op", codec.Format{})
		_ = group.Section(State{Kind: mapKind, TTL: ttl}, 1, data)
		s := entryScanner{Scanner: group.Scan()}
		var read []byte
		var err error
		if s.head, err = s.Next(); err == nil {
			err = s.nextKey()
		}
		if err == nil {
			err = s.elements(func(e Element) error { read = append(read, e.Encoded...); return nil })
		}
		if err == nil {
			err = s.nextKey()
		}
		if err == nil && (!s.done || !bytes.HasSuffix(data, read)) || err != nil && !errors.Is(err, ErrMalformed) {
			t.Errorf("%x gives %x and the error %v", data, read, err)
		}
	})
}
