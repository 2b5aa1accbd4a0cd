package postgres

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/postgres/internal/catalog"
	"github.com/weirstream/weir/connector/postgres/internal/column"
)

// The server may take different bytes for one key: "Ida" and "ida" in a citext, or 1.0 and 1.00. Before a sink lets one
// change pass another, it must know whether they have the same key, and only the server can decide that. To spare most
// batches the question, the sink knows a usual spelling for common types. Two different keys in their usual spellings
// are different for the server too.

// usualSpelling returns the test for the usual spelling of a key column's values, or nil if each value has only one.
func usualSpelling(c catalog.Column, wire column.WireType) func(value []byte) bool {
	isText := wire == column.WireText
	switch oid := c.Type.OID; {
	case c.Collation != "":
	case oid == pgtype.TextOID, oid == pgtype.VarcharOID:
		return nil
	case oid == pgtype.BPCharOID:
		return func(value []byte) bool { return !bytes.HasSuffix(value, []byte(" ")) }
	case oid == pgtype.UUIDOID && isText:
		return isUsualUUID
	case c.Base == "citext", strings.HasSuffix(c.Base, ".citext"):
		return isLowerASCII
	case oid == pgtype.NumericOID && isText && unroundedIntegers.MatchString(c.Declared):
		return isUsualInteger
	case oid == pgtype.TimestampOID, oid == pgtype.TimestamptzOID:
		if !isText && c.Declared == c.Base { // A precision would round different times to one key.
			return nil
		}
	case !isText && slices.Contains(oneBinarySpelling, oid):
		return nil
	}
	return func([]byte) bool { return false }
}

// oneBinarySpelling lists the types whose equal values have equal bytes in the binary format.
var oneBinarySpelling = []uint32{
	pgtype.BoolOID, pgtype.Int2OID, pgtype.Int4OID, pgtype.Int8OID, pgtype.ByteaOID, pgtype.UUIDOID, pgtype.DateOID,
}

// unroundedIntegers matches the declarations of numeric without a negative scale.
var unroundedIntegers = regexp.MustCompile(`^numeric(\(\d+,\d+\))?$`)

func isUsualUUID(text []byte) bool {
	const form = "00000000-0000-0000-0000-000000000000"
	if len(text) != len(form) {
		return false
	}
	for i, c := range text {
		isUpper := 'A' <= c && c <= 'Z'
		if isUpper || (c == '-') != (form[i] == '-') {
			return false
		}
	}
	return true
}

func isLowerASCII(text []byte) bool {
	return !slices.ContainsFunc(text, func(c byte) bool { return c > '~' || ('A' <= c && c <= 'Z') })
}

func isUsualInteger(text []byte) bool {
	digits := bytes.TrimPrefix(text, []byte("-"))
	if len(digits) == 0 || digits[0] == '0' {
		return string(text) == "0"
	}
	return !slices.ContainsFunc(digits, func(c byte) bool { return c < '0' || c > '9' })
}

// unusualKeyTest returns a function that reports whether the key of a row has an unusual spelling.
func (t *transaction) unusualKeyTest() func(row []byte) bool {
	var positions []int
	var tests []func([]byte) bool
	for _, at := range t.key {
		if isUsual := usualSpelling(t.targets[at], t.layout.types[at]); isUsual != nil {
			positions = append(positions, at)
			tests = append(tests, isUsual)
		}
	}
	if len(tests) == 0 {
		return func([]byte) bool { return false }
	}
	var values [][]byte
	return func(row []byte) bool {
		var err error
		if values, err = t.layout.values(values, row); err != nil {
			return false // Writing the row reports the error.
		}
		for i, isUsual := range tests {
			if !isUsual(values[positions[i]]) {
				return true
			}
		}
		return false
	}
}

// aliases maps the keys of keyAppender that the server takes for one key to the same one of them. It may omit a key that
// occurs in only one spelling.
type aliases map[string]string

// resolve overwrites key with the key that stands for it.
func (a aliases) resolve(key []byte) []byte {
	if chosen, ok := a[string(key)]; ok {
		return append(key[:0], chosen...)
	}
	return key
}

// distinctKeys returns a row with nothing but the key for each spelling among rows, the usual spellings first. It returns
// no rows if all spellings are usual.
func (t *transaction) distinctKeys(rows loggedRows) ([][]byte, error) {
	var usual, unusual, values [][]byte
	var key []byte
	appendKey, isUnusual, seen := t.keyAppender(), t.unusualKeyTest(), map[string]bool{}
	err := rows(func(row []byte, _ int64) (err error) {
		if isDeadLetter(row) {
			return nil
		}
		if key, err = appendKey(key[:0], row); err != nil || seen[string(key)] {
			return err
		}
		seen[string(key)] = true
		if values, err = t.layout.values(values, row); err != nil {
			return connector.Fatal(err)
		}
		if isUnusual(row) {
			unusual = append(unusual, t.keyRow(values))
		} else {
			usual = append(usual, t.keyRow(values))
		}
		return nil
	})
	if err != nil || len(unusual) == 0 {
		return nil, err
	}
	return append(usual, unusual...), nil
}

// keyRow encodes a row in which all values but those of the key are NULL.
func (t *transaction) keyRow(values [][]byte) []byte {
	row := binary.BigEndian.AppendUint16(nil, uint16(len(values)))
	for at, value := range values {
		if slices.Contains(t.key, at) {
			row = append(binary.BigEndian.AppendUint32(row, uint32(len(value))), value...)
		} else {
			row = binary.BigEndian.AppendUint32(row, nullLength)
		}
	}
	return row
}

// queryAliases asks the server which of the rows have equal keys. The earliest row of a key stands for the others.
func (t *transaction) queryAliases(ctx context.Context, rows [][]byte) (aliases, error) {
	if len(rows) == 0 {
		return nil, nil
	}
	arrays, err := t.arraysOf(rows, t.key)
	if err != nil {
		return nil, err
	}
	var keys []string
	for _, at := range t.key {
		keys = append(keys, storedKey(t.targets[at]))
	}
	sql := fmt.Sprintf("SELECT unnest(array_agg(u.%[1]s)), min(u.%[1]s) FROM %s GROUP BY %s HAVING count(*) > 1",
		rowNumber, t.numbered(t.key), strings.Join(keys, ", "))
	binaryFormat := []int16{pgtype.BinaryFormatCode}
	result := t.session.conn.PgConn().ExecParams(ctx, sql, arrays, nil, binaryFormat, binaryFormat).Read()
	if result.Err != nil {
		return nil, result.Err
	}
	found, appendKey := aliases{}, t.keyAppender()
	for _, numbers := range result.Rows {
		var pair [2][]byte
		for i := range pair {
			if pair[i], err = appendKey(nil, rows[binary.BigEndian.Uint32(numbers[i])-1]); err != nil {
				return nil, err
			}
		}
		found[string(pair[0])] = string(pair[1])
	}
	return found, nil
}

// findAliases returns the aliases among all rows of a table in a batch. A usual spelling stands for itself. It
// ignores the keys that the server rejects, because their rows are bad rows in any order.
func (t *transaction) findAliases(ctx context.Context, rows loggedRows) (aliases, error) {
	keys, err := t.distinctKeys(rows)
	if err != nil || len(keys) == 0 {
		return nil, err
	}
	defer func() { t.session.arrays = nil }() // They may have grown far beyond a chunk.
	found, _, err := t.aliasesOfValid(ctx, keys)
	return found, err
}

// aliasesOfValid returns the keys that the server accepts, and their aliases.
func (t *transaction) aliasesOfValid(ctx context.Context, keys [][]byte) (found aliases, valid [][]byte, _ error) {
	query := func(keys [][]byte) (rejection, err error) {
		return t.try(ctx, func(ctx context.Context, _ rowSource) (_ int64, err error) {
			found, err = t.queryAliases(ctx, keys)
			return 0, err
		}, sliceSource(keys))
	}
	rejection, err := query(keys)
	if rejection == nil {
		return found, keys, err
	}
	if len(keys) == 1 {
		return nil, nil, nil
	}
	for half := range slices.Chunk(keys, (len(keys)+1)/2) {
		_, accepted, err := t.aliasesOfValid(ctx, half)
		if err != nil {
			return nil, nil, err
		}
		valid = append(valid, accepted...)
	}
	rejection, err = query(valid)
	return found, valid, errors.Join(rejection, err)
}
