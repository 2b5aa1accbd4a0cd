package jetstream

import (
	"encoding/binary"
	"errors"
	"maps"
	"slices"

	"github.com/nats-io/nats.go"

	"github.com/weirstream/weir/codec"
)

// logRecord is a message in the write-ahead log; see docs/internals/format/jetstream.md.
type logRecord []byte

type logRecordCodec struct{}

// DeadLetterOption makes the job warn of writeahead.DeadLetter, and names its replacement.
func (logRecordCodec) DeadLetterOption() string { return "jetstream.SkipUnwritable" }

func (logRecordCodec) Format() codec.Format {
	return codec.Format{ID: "weir.jetstream.record", Version: 1}
}

func (logRecordCodec) Append(dst []byte, r logRecord) ([]byte, error) { return append(dst, r...), nil }
func (logRecordCodec) Decode(src []byte) (logRecord, error)           { return slices.Clone(src), nil }

func appendLogRecord(dst []byte, m *Message) []byte {
	dst = appendText(dst, m.Subject)
	if len(m.Header) > 0 {
		for _, name := range slices.Sorted(maps.Keys(m.Header)) {
			for _, value := range m.Header[name] {
				dst = appendText(appendText(dst, name), value)
			}
		}
	}
	return append(appendText(dst, ""), m.Data...)
}

func appendText(dst []byte, s string) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(s))), s...)
}

var errLogRecord = errors.New("a message in the write-ahead log is truncated")

// decode replaces the subject, the headers and the data of m. The data aliases r.
func (r logRecord) decode(m *Message) error {
	subject, rest, ok := cutText(r)
	if string(subject) != m.Subject {
		m.Subject = string(subject)
	}
	for m.Header = nil; ok; {
		var name, value []byte
		if name, rest, ok = cutText(rest); ok && len(name) == 0 {
			m.Data = rest
			return nil
		}
		value, rest, ok = cutText(rest)
		if m.Header == nil {
			m.Header = nats.Header{}
		}
		m.Header.Add(string(name), string(value))
	}
	return errLogRecord
}

func cutText(src []byte) (text, rest []byte, ok bool) {
	size, n := binary.Uvarint(src)
	if n <= 0 || size > uint64(len(src)-n) {
		return nil, nil, false
	}
	return src[n : n+int(size)], src[n+int(size):], true
}
