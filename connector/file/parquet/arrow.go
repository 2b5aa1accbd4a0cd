package parquet

import (
	"encoding/base64"
	"encoding/binary"
	"time"

	meta "github.com/parquet-go/parquet-go/format"
)

// Slots and values of Arrow's Message.fbs and Schema.fbs.
const (
	arrowMessageHeader = 2
	arrowSchemaFields  = 1
	arrowFieldTypeID   = 2
	arrowFieldType     = 3
	arrowFieldChildren = 5
	arrowDurationUnit  = 0
	arrowDurationID    = 18
)

// markDurations gives their unit to the durations of pyarrow, pandas and Polars.
// Parquet has no such type: these writers store plain integers, and the unit in
// an Arrow schema in the footer. A schema that does not fit the file is ignored.
func markDurations(footer *meta.FileMetaData, leaves []*node) {
	for _, entry := range footer.KeyValueMetadata {
		if entry.Key != "ARROW:schema" {
			continue
		}
		data, err := base64.StdEncoding.DecodeString(entry.Value)
		if err != nil || len(data) < 8 {
			return
		}
		s := arrowSchema{data: data[8:], fieldsLeft: 2 * len(footer.Schema)} // after a marker and a length
		s.walk(s.follow(s.slot(s.uint32(0), arrowMessageHeader)), arrowSchemaFields, 0)
		if s.fieldsLeft < 0 || len(s.units) != len(leaves) {
			return
		}
		for i, unit := range s.units {
			if unit != 0 && leaves[i].kind == kindInt {
				leaves[i].kind, leaves[i].unit = kindDuration, unit
			}
		}
		return
	}
}

// arrowSchema reads a FlatBuffers message. Offset 0 stands for what is absent.
type arrowSchema struct {
	data       []byte
	fieldsLeft int
	units      []time.Duration // for each leaf; 0 if it is no duration
}

func (s *arrowSchema) uint32(at int) int {
	var b [4]byte
	if at >= 0 && at < len(s.data) {
		copy(b[:], s.data[at:])
	}
	return int(int32(binary.LittleEndian.Uint32(b[:])))
}

func (s *arrowSchema) follow(at int) int {
	if at == 0 {
		return 0
	}
	return at + s.uint32(at)
}

// slot returns the offset of a field of a table.
func (s *arrowSchema) slot(table, slot int) int {
	vtable, entry := table-s.uint32(table), 4+2*slot
	offset := s.uint32(vtable+entry) & 0xffff
	if table == 0 || entry >= s.uint32(vtable)&0xffff || offset == 0 {
		return 0
	}
	return table + offset
}

// walk visits a vector of fields and reports whether it has any.
func (s *arrowSchema) walk(table, slot, depth int) bool {
	vector := s.follow(s.slot(table, slot))
	if vector == 0 {
		return false
	}
	for i := range s.uint32(vector) {
		s.fieldsLeft--
		if s.fieldsLeft < 0 || depth > maxSchemaDepth {
			s.fieldsLeft = -1
			break
		}
		if field := s.follow(vector + 4 + 4*i); !s.walk(field, arrowFieldChildren, depth+1) {
			s.units = append(s.units, s.unit(field))
		}
	}
	return s.uint32(vector) > 0
}

func (s *arrowSchema) unit(field int) time.Duration {
	if id := s.slot(field, arrowFieldTypeID); id == 0 || s.uint32(id)&0xff != arrowDurationID {
		return 0
	}
	at := s.slot(s.follow(s.slot(field, arrowFieldType)), arrowDurationUnit)
	if at == 0 {
		return time.Millisecond
	}
	return [...]time.Duration{time.Second, time.Millisecond, time.Microsecond, time.Nanosecond}[s.uint32(at)&3]
}
