package column

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"math"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/connector/postgres/internal/catalog"
)

// WireType is the encoding of the values of one column. Except for WireText, it is the binary
// format of the PostgreSQL type with the same name, which the server reads faster than text.
//
// COPY uses the binary format only if all columns allow it. Arrays, numeric, interval, a driver.Valuer, and a string
// for a type other than text, enums, JSON and bytea need the text format.
type WireType uint8

// The encodings.
const (
	// WireText is the text format of any type.
	WireText WireType = iota
	wireBool
	wireInt2
	wireInt4
	wireInt8
	wireFloat4
	wireFloat8
	wireBytea
	wireUUID
	wireJSONB
	WireDate
	wireTimestamp
	wireTimestamptz
)

// WireTypes describes each WireType. The Size is 0 if it varies.
var WireTypes = [...]struct {
	Name string
	oid  uint32
	Size int
}{
	WireText:        {"text", pgtype.TextOID, 0},
	wireBool:        {"bool", pgtype.BoolOID, 1},
	wireInt2:        {"int2", pgtype.Int2OID, 2},
	wireInt4:        {"int4", pgtype.Int4OID, 4},
	wireInt8:        {"int8", pgtype.Int8OID, 8},
	wireFloat4:      {"float4", pgtype.Float4OID, 4},
	wireFloat8:      {"float8", pgtype.Float8OID, 8},
	wireBytea:       {"bytea", pgtype.ByteaOID, 0},
	wireUUID:        {"uuid", pgtype.UUIDOID, 16},
	wireJSONB:       {"jsonb", pgtype.JSONBOID, 0},
	WireDate:        {"date", pgtype.DateOID, 4},
	wireTimestamp:   {"timestamp", pgtype.TimestampOID, 8},
	wireTimestamptz: {"timestamptz", pgtype.TimestamptzOID, 8},
}

// The constants of the server's binary formats.
const (
	jsonbVersion  = 1
	SecondsPerDay = 24 * 60 * 60
	// EpochSeconds is the Unix time of 2000-01-01, from which the server counts.
	EpochSeconds = 946684800
	// minSeconds and maxSeconds are the Unix times at which the server's timestamps begin and end.
	minSeconds = -210866803200
	maxSeconds = 9224318016000
	// maxDateSeconds is the Unix time at which its dates end.
	maxDateSeconds = (2147483494 - 2440588) * SecondsPerDay
)

// IsBinaryOf reports whether the encoding is the binary format of t.
func (w WireType) IsBinaryOf(t catalog.Type) bool {
	isTextOfTextual := w == WireText && t.Textual
	return WireTypes[w].oid == t.OID || isTextOfTextual
}

// Valid reports whether AppendText accepts the value.
func (w WireType) Valid(value []byte) bool {
	if size := WireTypes[w].Size; size > 0 {
		return len(value) == size || w.isWidened(value)
	}
	return w != wireJSONB || len(value) > 0
}

// isWidened reports whether a value of an encoding with a fixed size consists of that many zero bytes and
// a text. Such a value was encoded after its column had got another type.
func (w WireType) isWidened(value []byte) bool {
	size := WireTypes[w].Size
	return size > 0 && len(value) > size && len(bytes.TrimLeft(value, "\x00")) == len(value)-size
}

// AppendText appends the text format of a valid value.
func (w WireType) AppendText(dst, value []byte) []byte {
	if w.isWidened(value) {
		return append(dst, value[WireTypes[w].Size:]...)
	}
	switch w {
	case wireBool:
		return strconv.AppendBool(dst, value[0] != 0)
	case wireInt2:
		return strconv.AppendInt(dst, int64(int16(binary.BigEndian.Uint16(value))), 10)
	case wireInt4:
		return strconv.AppendInt(dst, int64(int32(binary.BigEndian.Uint32(value))), 10)
	case wireInt8:
		return strconv.AppendInt(dst, int64(binary.BigEndian.Uint64(value)), 10)
	case wireFloat4:
		// The shortest text for 32 bits would be another number in a column that was widened.
		return appendFloat(dst, float64(math.Float32frombits(binary.BigEndian.Uint32(value))), 64)
	case wireFloat8:
		return appendFloat(dst, math.Float64frombits(binary.BigEndian.Uint64(value)), 64)
	case wireBytea:
		return hex.AppendEncode(append(dst, `\x`...), value)
	case wireUUID:
		for _, group := range [...][]byte{value[:4], value[4:6], value[6:8], value[8:10]} {
			dst = append(hex.AppendEncode(dst, group), '-')
		}
		return hex.AppendEncode(dst, value[10:])
	case wireJSONB:
		return append(dst, value[1:]...)
	case WireDate:
		days := int64(int32(binary.BigEndian.Uint32(value)))
		return AppendTime(dst, time.Unix(EpochSeconds+days*SecondsPerDay, 0), "-01-02")
	case wireTimestamp, wireTimestamptz:
		micros := int64(binary.BigEndian.Uint64(value))
		return AppendTime(dst, time.Unix(EpochSeconds+micros/1e6, micros%1e6*1e3), TimestampAfterYear)
	}
	return append(dst, value...)
}

func appendFloat(dst []byte, f float64, bits int) []byte {
	switch {
	case math.IsInf(f, 1):
		return append(dst, "Infinity"...)
	case math.IsInf(f, -1):
		return append(dst, "-Infinity"...)
	case math.Abs(f) >= 1 && math.Abs(f) < 1e21:
		return strconv.AppendFloat(dst, f, 'f', -1, bits)
	}
	return strconv.AppendFloat(dst, f, 'g', -1, bits)
}

// TimestampAfterYear is the layout of a timestamp for AppendTime.
const TimestampAfterYear = "-01-02 15:04:05.999999Z07"

// AppendTime appends t in UTC. The server has no year 0 and no negative years, so the layout lacks
// the year.
func AppendTime(dst []byte, t time.Time, afterYear string) []byte {
	t = t.UTC()
	year, era := t.Year(), ""
	if year < 1 {
		year, era = 1-year, " BC"
	}
	for digits := 1000; digits > year; digits /= 10 {
		dst = append(dst, '0')
	}
	return append(t.AppendFormat(strconv.AppendInt(dst, int64(year), 10), afterYear), era...)
}
