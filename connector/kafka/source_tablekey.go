package kafka

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/health"
	"github.com/weirstream/weir/internal/base/printable"
)

// maxSampledKeys is the number of keys that a keyDecoder remembers.
const maxSampledKeys = 1024

// keyDecoder decodes the primary keys of a table. A key type that lacks a column would merge rows.
type keyDecoder[K comparable] struct {
	*partDecoder[K]
	log *slog.Logger
	// needsColumn is true if a JSON object with only nulls is no key.
	needsColumn bool
	// columns has the quoted names of the last JSON key that had a field for each member.
	columns [][]byte
	// sample holds the first keys of a registry's codec as they have arrived. It is nil after the warning.
	sample map[K]string
}

func newKeyDecoder[K comparable](ctx context.Context, c codec.Codec[K], fromDebezium bool) *keyDecoder[K] {
	d := &keyDecoder[K]{partDecoder: newPartDecoder(ctx, c, keySchemaHeader, fromDebezium), log: health.Logger(ctx), needsColumn: fromDebezium}
	if usesRegistry(c) {
		d.sample = map[K]string{}
	}
	return d
}

var errNoKey = errors.New("the record has no key, which a row of a table needs; produce the records with keys " +
	"(for Debezium, give the table a primary key or set message.key.columns), or read the topic with kafka.Source and table.Latest")

func (d *keyDecoder[K]) decodeKey(r *kgo.Record) (key K, err error) {
	part := d.unwrap(r.Key)
	data := part.Payload
	if d.isNull(data) {
		return key, errNoKey
	}
	if key, _, err = d.decode(r, part); err != nil {
		return key, fmt.Errorf("key: %w", err)
	}
	if d.sample != nil {
		d.compareWithSample(data, key)
	}
	if !d.isJSON() {
		return key, nil
	}
	if !d.hasKnownColumns(data) || key == *new(K) {
		var matched bool
		if matched, err = checkKeyColumns(data, key, d.needsColumn); matched {
			d.columns = memberName.FindAll(bytes.Clone(data), -1)
		}
	}
	return key, err
}

var memberName = regexp.MustCompile(`"[^"]*":`)

// hasKnownColumns reports whether a JSON key has exactly the members d.columns.
func (d *keyDecoder[K]) hasKnownColumns(data []byte) bool {
	if len(d.columns) == 0 {
		return bytes.IndexByte(data, '{') < 0
	}
	return bytes.Count(data, []byte(`":`)) == len(d.columns) &&
		!slices.ContainsFunc(d.columns, func(name []byte) bool { return !bytes.Contains(data, name) })
}

// compareWithSample warns if two different keys of one schema decode as the same key.
func (d *keyDecoder[K]) compareWithSample(data []byte, key K) {
	const schemaIDEnd = 5
	switch first, seen := d.sample[key]; {
	case !seen && len(d.sample) < maxSampledKeys:
		d.sample[key] = string(data)
	case seen && first != string(data) && strings.HasPrefix(first, string(data[:min(len(data), schemaIDEnd)])):
		d.sample = nil
		d.log.Warn("different Kafka keys decode as the same primary key, so their rows replace each other; give the key type a field for each column, and start with --fresh",
			"type", reflect.TypeFor[K]().String())
	}
}

// checkKeyColumns returns an error if decoding has lost a column of a key, which would merge rows. A
// column that is zero may have a field that encoding omits, so it only makes matched false.
func checkKeyColumns(data []byte, key any, needsColumn bool) (matched bool, _ error) {
	var columns, kept map[string]any
	encoded, _ := json.Marshal(key) // Only keys that are objects can be compared.
	_, _ = json.Unmarshal(data, &columns), json.Unmarshal(encoded, &kept)
	if columns == nil || kept == nil {
		return true, nil
	}
	names := slices.Collect(maps.Keys(kept))
	allNull := true
	matched = true
	for name, v := range columns {
		allNull = allNull && v == nil
		if slices.ContainsFunc(names, func(n string) bool { return strings.EqualFold(n, name) }) {
			continue
		}
		if columns["schema"] != nil && columns["payload"] != nil {
			return false, errors.New("the key has the schema wrapper of Kafka Connect; set schemas.enable=false for both converters, or read change events with kafka.DebeziumSource")
		}
		matched = false
		if v != nil && !reflect.ValueOf(v).IsZero() {
			return false, fmt.Errorf("the key has the column %s, for which %T has no field; add a field with the tag json:%[1]s", printable.Excerpt(name), key)
		}
	}
	if allNull && needsColumn {
		return false, errNoKey
	}
	return matched, nil
}
