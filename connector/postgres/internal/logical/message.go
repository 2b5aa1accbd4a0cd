package logical

import (
	"bytes"
	"encoding/binary"
	"errors"

	"github.com/jackc/pglogrepl"
)

var errBadMessage = errors.New("the server has sent a malformed replication message")

// messageReader reads the fields of a replication message without copying them, whereas pglogrepl
// allocates for each value. After an error it returns zeros.
type messageReader struct {
	rest []byte
	err  error
}

// take returns n bytes, or 8 zeros after an error.
func (r *messageReader) take(n int) []byte {
	if n < 0 || n > len(r.rest) {
		r.rest, r.err = nil, errBadMessage
		return make([]byte, 8)
	}
	field := r.rest[:n]
	r.rest = r.rest[n:]
	return field
}

func (r *messageReader) byte() byte         { return r.take(1)[0] }
func (r *messageReader) uint16() int        { return int(binary.BigEndian.Uint16(r.take(2))) }
func (r *messageReader) uint32() uint32     { return binary.BigEndian.Uint32(r.take(4)) }
func (r *messageReader) uint64() uint64     { return binary.BigEndian.Uint64(r.take(8)) }
func (r *messageReader) lsn() pglogrepl.LSN { return pglogrepl.LSN(r.uint64()) }

func (r *messageReader) string() string {
	s := string(r.take(bytes.IndexByte(r.rest, 0)))
	r.take(1)
	return s
}

// tuple stores the value of column i in row[places[i]], unless that index is negative. NULL is nil. An
// unchanged TOAST value comes from old. The result has the indexes of the values that old lacks.
func (r *messageReader) tuple(places []int, row, old [][]byte) (missing []int) {
	if r.uint16() != len(places) {
		r.take(-1)
	}
	for _, place := range places {
		var text []byte
		switch kind := r.byte(); {
		case kind == pglogrepl.TupleDataTypeText:
			text = r.take(int(r.uint32()))
		case kind == pglogrepl.TupleDataTypeNull:
		case kind != pglogrepl.TupleDataTypeToast:
			r.take(-1)
		case place < 0:
		case old == nil || old[place] == nil:
			missing = append(missing, place)
		default:
			text = old[place]
		}
		if place >= 0 {
			row[place] = text
		}
	}
	return missing
}
