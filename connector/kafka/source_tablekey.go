package kafka

import (
	"bytes"
	"cmp"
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
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/jobcontext"
)

// keyDecoder decodes the primary keys of a table. A key type that lacks a column would merge rows. That
// error is fatal, because no restart changes the type.
type keyDecoder[K comparable] struct {
	*partDecoder[K]
	log *slog.Logger
	// needsColumn is true if a JSON object with only nulls is no key.
	needsColumn bool
	// columns has the quoted names of the last JSON key that had a field for each member.
	columns [][]byte
	// avro is the codec, if it knows the columns that it skips.
	avro unreadColumns
	// legacy is jobcontext.ForReader.LegacyKeys. warned is true once such keys have lacked a column.
	legacy, warned bool
}

// unreadColumns is implemented by the codec of registry.Avro.
type unreadColumns interface{ UnreadColumn(src []byte) string }

func newKeyDecoder[K comparable](ctx context.Context, c codec.Codec[K], fromDebezium bool) *keyDecoder[K] {
	d := &keyDecoder[K]{partDecoder: newPartDecoder(ctx, c, keySchemaHeader, fromDebezium), log: health.Logger(ctx), needsColumn: fromDebezium}
	d.avro, _ = d.codec.(unreadColumns)
	d.legacy = jobcontext.From(ctx).LegacyKeys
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
	key, _, err = d.decode(r, part)
	if fillsNoField(err) && d.isJSON() { // The check of the columns has the better advice for a key.
		err = cmp.Or(d.checkJSON(data, key), err)
	}
	if err != nil {
		return key, fmt.Errorf("key: %w", err)
	}
	if d.isJSON() {
		return key, d.checkJSON(data, key)
	}
	if d.warned {
		return key, nil
	}
	err = d.checkRegistered(d.withID(r, data), key)
	if err != nil && d.legacy {
		d.warned = true
		d.log.Warn("the key type lacks a column, so rows may replace each other; correct the type, and start with --fresh", "cause", err)
		return key, nil
	}
	return key, err
}

// checkRegistered checks a key that a codec of a registry has decoded. Other codecs do not show their columns.
func (d *keyDecoder[K]) checkRegistered(data []byte, key K) error {
	switch {
	case d.registryJSON && len(data) > 0:
		return d.checkJSON(data[min(schemaIDSize(data[0]), len(data)):], key)
	case d.avro != nil:
		if column := d.avro.UnreadColumn(data); column != "" {
			return connector.Fatal(fmt.Errorf("the key has the column %s, for which %T has no field; add a field with the tag avro:%[1]s", printable.Excerpt(column), key))
		}
	}
	return nil
}

func (d *keyDecoder[K]) checkJSON(data []byte, key K) error {
	if d.hasKnownColumns(data) && key != *new(K) {
		return nil
	}
	matched, err := checkKeyColumns(data, key, d.needsColumn)
	if matched {
		d.columns = memberName.FindAll(bytes.Clone(data), -1)
	}
	if err != nil && !errors.Is(err, errNoKey) {
		return connector.Fatal(err)
	}
	return err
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
