package connectjson

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"reflect"
	"strings"

	"github.com/weirstream/weir/internal/encoding/jsonplan"
	"github.com/weirstream/weir/internal/jobcontext"
)

// maxSchemas is the number of plans that a Reader keeps. A table has a new schema after each ALTER TABLE.
const maxSchemas = 64

// Reader prepares the keys or the values of records for one Go type. One goroutine uses it.
type Reader struct {
	// Decimals and LegacyKeys may be set before the first record; see jobcontext.ForReader.
	Decimals   jobcontext.Decimals
	LegacyKeys bool

	typ   reflect.Type
	isKey bool
	log   *slog.Logger
	// plans maps the text of a schema to its plan. last is the plan of the previous record.
	plans map[string]*plan
	last  *plan
	// warned holds the subjects of the warnings so far.
	warned map[string]bool
	// samples counts the calls of Sample.
	samples int
	buffer  []byte
}

// NewReader returns a reader for keys or for values.
func NewReader(t reflect.Type, isKey bool, log *slog.Logger) *Reader {
	return &Reader{typ: t, isKey: isKey, log: log, plans: map[string]*plan{}, warned: map[string]bool{}}
}

// Record is a key or a value without its wrapper.
type Record struct {
	// Payload has the raw forms.
	Payload []byte
	// plan is nil if the record has no schema.
	plan *plan
}

// HasSchema reports whether the record had a schema with a type.
func (r Record) HasSchema() bool { return r.plan != nil && r.plan.typed }

// IsChangeEvent reports whether the schema is that of Debezium's envelope.
func (r Record) IsChangeEvent() bool { return r.plan != nil && r.plan.isEnvelope }

// Unwrap returns the payload of {"schema": …, "payload": …}, and any other data unchanged.
func (r *Reader) Unwrap(data []byte) Record {
	var schema, payload []byte
	end := jsonplan.Members(data, 0, func(name []byte, at int) (end int) {
		switch {
		case string(name) == "schema":
			// An object ends with its brace, so an equal prefix is the whole schema.
			if r.last != nil && bytes.HasPrefix(data[at:], r.last.text) {
				end = at + len(r.last.text)
			} else {
				end = jsonplan.Skip(data, at)
			}
			schema = data[at:max(at, end)]
		case string(name) == "payload":
			end = jsonplan.Skip(data, at)
			payload = data[at:max(at, end)]
		case schema != nil || payload != nil: // A plain record costs only its first name.
			end = jsonplan.Skip(data, at)
		}
		return end
	})
	switch {
	case end == 0 || payload == nil || len(bytes.Trim(data[end:], " \t\r\n")) > 0:
	case schema != nil && schema[0] == '{':
		return Record{payload, r.planFor(schema)}
	case (schema == nil || schema[0] == 'n') && (payload[0] == '{' || payload[0] == 'n'): // A column of a key may be named payload.
		return Record{Payload: payload}
	}
	return Record{Payload: data}
}

func (r *Reader) planFor(text []byte) *plan {
	if r.last != nil && bytes.Equal(text, r.last.text) {
		return r.last
	}
	r.last = r.plans[string(text)]
	if r.last == nil {
		if len(r.plans) == maxSchemas {
			clear(r.plans)
		}
		var s schema
		_ = json.Unmarshal(text, &s) // The text is valid JSON, and a member of another type stays zero.
		r.last = &plan{text: bytes.Clone(text), schema: &s, typed: s.Type != "", isEnvelope: strings.HasSuffix(s.Name, ".Envelope")}
		r.plans[string(text)] = r.last
	}
	return r.last
}

// Convert returns the payload in the form that the Go type needs. The result is valid until the next call.
// Unless check is nil, Convert passes it each value, or array of values, before it rewrites them, and returns its error.
func (r *Reader) Convert(record Record, check func(raw []byte) error) ([]byte, error) {
	p := record.plan
	if p == nil {
		return record.Payload, nil
	}
	if p.schema != nil {
		p.root, p.schema = r.compile(p.schema, target{r.typ, false}, ""), nil
	}
	if p.root == nil {
		return record.Payload, nil
	}
	w := rewriter{src: record.Payload, out: r.buffer[:0], check: check}
	w.value(p.root, 0)
	if w.err != nil {
		return nil, w.err
	}
	r.buffer = append(w.out, w.src[w.copied:]...)
	return r.buffer, nil
}

// isNew reports whether this is the first message about a subject.
func (r *Reader) isNew(subject string) bool {
	const maxSubjects = 1000
	if r.warned[subject] || len(r.warned) == maxSubjects {
		return false
	}
	r.warned[subject] = true
	return true
}
