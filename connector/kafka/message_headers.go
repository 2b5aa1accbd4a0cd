package kafka

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/codec"
)

// headerCopier copies the headers of one subtask's records or messages, except for stale schema ids.
type headerCopier struct {
	// rawKey and rawValue are true if the codec of that part leaves its bytes, and thus their schema, unchanged.
	rawKey, rawValue bool
	// last holds the headers of the latest copy. Most records of a topic have the same names, which can be shared.
	last []Header
}

func newHeaderCopier(keys, values formatted) *headerCopier {
	raw := codec.Bytes().Format().ID
	return &headerCopier{rawKey: keys.Format().ID == raw, rawValue: values.Format().ID == raw}
}

func (c *headerCopier) keeps(name string) bool {
	return (name != keySchemaHeader || c.rawKey) && (name != valueSchemaHeader || c.rawValue)
}

// fromRecord copies headers out of the fetch buffer, which is reused. It returns nil if none is kept.
func (c *headerCopier) fromRecord(headers []kgo.RecordHeader) []Header {
	n, size := 0, 0
	for _, h := range headers {
		if c.keeps(h.Key) {
			n++
			size += len(h.Value)
		}
	}
	if n == 0 {
		return nil
	}
	kept, values := make([]Header, 0, n), make([]byte, 0, size)
	for _, h := range headers {
		if !c.keeps(h.Key) {
			continue
		}
		copied := Header{Key: c.name(len(kept), h.Key)}
		if h.Value != nil {
			start := len(values)
			values = append(values, h.Value...)
			copied.Value = values[start:len(values):len(values)]
		}
		kept = append(kept, copied)
	}
	c.last = append(c.last[:0], kept...)
	return kept
}

// name returns a copy of the name of header i.
func (c *headerCopier) name(i int, name string) string {
	if i < len(c.last) && c.last[i].Key == name {
		return c.last[i].Key
	}
	return strings.Clone(name)
}

// fromMessage returns the headers to write. The result is valid until the next call.
func (c *headerCopier) fromMessage(headers []Header) []Header {
	c.last = c.last[:0]
	for _, h := range headers {
		if c.keeps(h.Key) {
			c.last = append(c.last, h)
		}
	}
	return c.last
}
