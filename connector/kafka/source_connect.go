package kafka

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"reflect"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/internal/connectjson"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/jobcontext"
)

// deletedMember marks a deletion after Debezium's ExtractNewRecordState in the mode rewrite.
const deletedMember = "__deleted"

// connectPart handles what Kafka Connect and Debezium add to the keys or the values of a table's topic.
type connectPart struct {
	// json is nil unless the codec is for JSON.
	json *connectjson.Reader
	// fromDebezium is false as long as another program may have written the topic.
	fromDebezium bool
	// converts is false for a user's codec, which may decode the raw forms itself.
	converts bool
	// unwraps is false if the codec or the Go type may handle the wrapper itself.
	unwraps bool
	// ignoresEnvelope and ignoresDeleted are true if the Go type drops the members after and __deleted.
	ignoresEnvelope, ignoresDeleted bool
	registryJSON                    bool
	// marks is the codec, if it can find __deleted itself.
	marks deletionMarks
}

// deletionMarks is implemented by the codec of registry.Avro.
type deletionMarks interface{ MarksDeletion(src []byte) bool }

// isBuiltIn reports whether package codec has created c.
func isBuiltIn(c formatted) bool {
	t := reflect.TypeOf(c)
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t.PkgPath() == reflect.TypeFor[codec.Format]().PkgPath()
}

// decimalFields returns sourceConfig.decimalFields. values may be nil.
func decimalFields(values formatted, row reflect.Type) []string {
	if values == nil || !isBuiltIn(values) || values.Format().ID != "json" {
		return nil
	}
	return connectjson.StringFields(row)
}

func newConnectPart(ctx context.Context, c formatted, t reflect.Type, isJSON, isKey, fromDebezium bool) connectPart {
	converts := isJSON && isBuiltIn(c)
	ignoresPayload := !fromDebezium && converts && connectjson.Ignores(t, "payload")
	p := connectPart{
		fromDebezium: fromDebezium, converts: converts, unwraps: fromDebezium || ignoresPayload,
		ignoresEnvelope: connectjson.Ignores(t, "after"), ignoresDeleted: connectjson.Ignores(t, deletedMember),
		registryJSON: c.Format().ID == "registry-json",
	}
	p.marks, _ = c.(deletionMarks)
	if isJSON {
		p.json = connectjson.NewReader(t, isKey, health.Logger(ctx))
		job := jobcontext.From(ctx)
		p.json.Decimals, p.json.LegacyKeys = job.Decimals, job.LegacyKeys
	}
	return p
}

// unwrap removes the wrapper of schemas.enable=true. In a topic of any other writer, schema and payload may be columns.
func (p *connectPart) unwrap(data []byte) connectjson.Record {
	if p.json != nil && p.unwraps {
		if record := p.json.Unwrap(data); p.fromDebezium || record.HasSchema() {
			return record
		}
	}
	return connectjson.Record{Payload: data}
}

// convert returns the data for the codec.
func (p *connectPart) convert(record connectjson.Record, check func([]byte) error) ([]byte, error) {
	switch {
	case !p.converts:
		return record.Payload, nil
	case record.IsChangeEvent() && p.ignoresEnvelope:
		return nil, errors.New("the value is a change event of Debezium, not a row; read the topic with kafka.DebeziumSource")
	}
	return p.json.Convert(record, check)
}

// explain corrects the advice in an error of the codec.
func (p *connectPart) explain(record connectjson.Record, err error) error {
	if !p.converts {
		return err
	}
	switch reason := p.json.Explain(record); {
	case reason == nil:
		return err
	case p.isFromDebezium(record):
		return reason
	default:
		return fmt.Errorf("%w; but if Debezium writes the topic, %w", err, reason)
	}
}

func (p *connectPart) sample(record connectjson.Record) {
	if p.converts && p.isFromDebezium(record) {
		p.json.Sample(record)
	}
}

func (p *connectPart) isFromDebezium(record connectjson.Record) bool {
	return p.fromDebezium || record.HasSchema() || bytes.Contains(record.Payload, []byte(`"`+deletedMember+`"`))
}

// marksDeletion reports whether a row has __deleted set to true, and the Go type has no field for it.
// With a registry, data begins with the schema id.
func (p *connectPart) marksDeletion(data []byte) bool {
	if p.marks != nil {
		return p.marks.MarksDeletion(data)
	}
	isJSON := p.json != nil || p.registryJSON
	if !p.ignoresDeleted || !isJSON || !bytes.Contains(data, []byte(deletedMember)) {
		return false
	}
	if p.registryJSON {
		data = data[min(schemaIDSize(data[0]), len(data)):]
	}
	mark := connectjson.Member(data, deletedMember)
	return string(mark) == `"true"` || string(mark) == "true"
}
