package kafka

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/base/printable"
)

// defaultPlaceholder is what Debezium writes for a large value that an update has not changed.
const defaultPlaceholder = "__debezium_unavailable_value"

// UnavailableValue names the connector's unavailable.value.placeholder for [DebeziumSource] and
// [TableSource], which then refuse rows that hold it, as they do with Debezium's default. As in that
// setting, the prefix "hex:" introduces bytes.
func UnavailableValue(placeholder string) SourceOption {
	var err error
	if digits, ok := strings.CutPrefix(placeholder, "hex:"); ok {
		var value []byte
		value, err = hex.DecodeString(digits)
		placeholder = string(value)
	}
	return sourceOption(func(c *sourceConfig) {
		c.placeholders = append(c.placeholders, placeholder)
		if err != nil || placeholder == "" {
			c.err = invalid(`kafka source: kafka.UnavailableValue needs a text that is not empty, or "hex:" and pairs of hexadecimal digits`)
		}
	})
}

// placeholder holds the forms of one placeholder. The form depends on the column: bytes are in Base64 or
// hex, an array of UUIDs has the placeholder's hash, and an array of numbers has one element for each byte.
type placeholder struct {
	// traces holds byte sequences of which a record with the placeholder has one, in JSON or in Avro.
	traces [][]byte
	// values holds the forms in the JSON of a field.
	values [][]byte
	err    error
}

// placeholders finds the placeholders of a source.
type placeholders []placeholder

func newPlaceholders(custom []string) placeholders {
	all := placeholders{newPlaceholder(defaultPlaceholder)}
	for _, text := range custom {
		all = append(all, newPlaceholder(text))
	}
	return all
}

func newPlaceholder(text string) placeholder {
	data := []byte(text)
	hash := md5.Sum(data)
	hash[6], hash[8] = hash[6]&0x0f|0x30, hash[8]&0x3f|0x80
	uuid := fmt.Sprintf("%x-%x-%x-%x-%x", hash[:4], hash[4:6], hash[6:8], hash[8:10], hash[10:])

	var numbers []string
	var varints, floats, doubles []byte
	for _, b := range data {
		n := int8(b) // Java's bytes have a sign.
		numbers = append(numbers, strconv.Itoa(int(n)))
		varints = binary.AppendVarint(varints, int64(n))
		floats = binary.LittleEndian.AppendUint32(floats, math.Float32bits(float32(n)))
		doubles = binary.LittleEndian.AppendUint64(doubles, math.Float64bits(float64(n)))
	}
	integers, decimals := "["+strings.Join(numbers, ",")+"]", "["+strings.Join(numbers, ".0,")

	// Go and Java escape different characters.
	var unescaped bytes.Buffer
	encoder := json.NewEncoder(&unescaped)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(text) // Strings cannot fail.
	javaText := strings.TrimSpace(unescaped.String())
	goText, _ := json.Marshal(text)
	hstore, _ := json.Marshal("{" + javaText + ":")

	// The placeholder is a setting. In quotes, the job would hide it as a value of the record.
	p := placeholder{err: fmt.Errorf("the row holds the placeholder %s in place of a large value that the update has not changed; "+
		"run ALTER TABLE … REPLICA IDENTITY FULL in PostgreSQL, or remove the column's field from the row type", printable.Value(text))}
	encodings := []string{base64.StdEncoding.EncodeToString(data), base64.URLEncoding.EncodeToString(data), hex.EncodeToString(data)}
	// A search is slow if it begins with a frequent byte, such as a zero.
	traces := append([]string{text, javaText[1 : len(javaText)-1], uuid, integers, decimals, string(varints),
		strings.TrimLeft(string(floats), "\x00"), strings.TrimLeft(string(doubles), "\x00")}, encodings...)
	for _, trace := range slices.Compact(traces) {
		p.traces = append(p.traces, []byte(trace))
	}
	p.values = [][]byte{goText, []byte(javaText), []byte(`["` + uuid + `"]`), []byte(integers), hstore[:len(hstore)-1]}
	for _, encoded := range encodings {
		p.values = append(p.values, []byte(`"`+encoded+`"`))
	}
	return p
}

func containsAny(data []byte, texts [][]byte) bool {
	return slices.ContainsFunc(texts, func(text []byte) bool { return bytes.Contains(data, text) })
}

// mayOccurIn reports whether a record may have a placeholder, in any column.
func (all placeholders) mayOccurIn(data []byte) bool {
	for i := range all {
		if containsAny(data, all[i].traces) {
			return true
		}
	}
	return false
}

// checkJSON returns an error if a placeholder is one of the values in data.
func (all placeholders) checkJSON(data []byte) error {
	for _, p := range all {
		if containsAny(data, p.values) {
			return p.err
		}
	}
	return nil
}

// checkRow returns an error if a placeholder is the value of a field of a row for whose record mayOccurIn is true.
func (all placeholders) checkRow(row any) error {
	fields, err := json.Marshal(row)
	if err != nil {
		return all[len(all)-1].err
	}
	return all.checkJSON(fields)
}
