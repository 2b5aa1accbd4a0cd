package connectjson

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/badrecord"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/encoding/jsonplan"
	"github.com/weirstream/weir/internal/jobcontext"
)

// form is a way to write the values of a logical type.
type form struct {
	// sample is a value in this form.
	sample  string
	convert conversion
}

var (
	durationType = reflect.TypeFor[time.Duration]()
	rawType      = reflect.TypeFor[json.RawMessage]()
	numberType   = reflect.TypeFor[json.Number]()
)

// compileLogical sets the conversion of n, if it needs one. It reports whether s is a known logical type.
func (r *Reader) compileLogical(n *node, s *schema, t target) (known bool) {
	switch s.Name {
	case "org.apache.kafka.connect.data.Decimal":
		n.convert = r.decimalConversion(fixedScale(s.Parameters.Scale), `"B88="`, t, n.column)
	case "io.debezium.data.VariableScaleDecimal":
		n.convert = r.decimalConversion(appendVariableDecimal, `{"scale":2,"value":"B88="}`, t, n.column)
	case "io.debezium.data.Json":
		n.convert = r.documentConversion(t, n.column)
	case "io.debezium.time.Interval":
		if t.Type == durationType {
			n.convert = refuse(errors.New("time.Duration needs interval.handling.mode=numeric in the connector; or use a string"))
		}
	default:
		n.convert, known = r.timeConversion(s.Name, t, n.column)
		return known
	}
	return true
}

// accepts reports whether one of the samples can be decoded into t. Only the unmarshaler of a user's type
// knows whether it expects the raw form.
func accepts(t reflect.Type, samples ...string) bool {
	return slices.ContainsFunc(samples, func(sample string) bool { return decode(t, []byte(sample)) == nil })
}

func decode(t reflect.Type, data []byte) (err error) {
	defer badrecord.Recover(&err)
	return json.Unmarshal(data, reflect.New(t).Interface())
}

// choose returns the conversion to the first form that t accepts. Without one, an unmarshaler gets the raw
// form, and any other type an error that lists the types that fit.
func choose(t reflect.Type, what, fitting string, forms ...form) conversion {
	for _, f := range forms {
		if accepts(t, f.sample) {
			return f.convert
		}
	}
	if decodesItself(t) && !isTime(t) {
		return nil
	}
	return refuse(fmt.Errorf("%s does not fit the type %v; use %s", what, t, fitting))
}

func refuse(err error) conversion { return func([]byte, []byte) ([]byte, error) { return nil, err } }

// differingKey returns the conversion for a field of a key that would get another value than the same field of a row.
func (r *Reader) differingKey(column, cause, remedy string) conversion {
	message := cause + ", and so differs from the same column in a row, on which a join finds no partner; " + remedy + ", and start with --fresh"
	if !r.LegacyKeys {
		return refuse(connector.Fatal(errors.New(message)))
	}
	if r.isNew("key " + column) {
		r.log.Warn(message, "column", printable.Head(column, 80))
	}
	return nil
}

func inQuotes(convert conversion) conversion {
	return func(dst, raw []byte) ([]byte, error) {
		dst, err := convert(append(dst, '"'), raw)
		return append(dst, '"'), err
	}
}

func isString(t reflect.Type) bool {
	return t.Kind() == reflect.String && t != numberType && !decodesItself(t)
}

func (r *Reader) decimalConversion(toNumber conversion, raw string, t target, column string) conversion {
	switch takesRaw := accepts(t.Type, raw); {
	case takesRaw && isString(t.Type) && r.Decimals.Form == jobcontext.DecimalBase64:
		return nil
	case takesRaw && isString(t.Type) && r.isKey:
		return r.differingKey(column, "a string in the key gets a decimal in Base64", "give the field a type for numbers or set decimal.handling.mode=string")
	case takesRaw && isString(t.Type):
		// The field gets the digits, although it would accept the Base64.
	case takesRaw && t.Type == anyType:
		warned := false
		return func(dst, raw []byte) ([]byte, error) {
			if !warned && !isNumber(raw) {
				warned = true
				if r.isNew("decimal " + column) {
					r.log.Warn("a value of the type any gets a decimal in Base64; use a field of the type string or float64, or set decimal.handling.mode=string",
						"column", printable.Head(column, 80))
				}
			}
			return append(dst, raw...), nil
		}
	case takesRaw:
		return nil
	}
	whole := withoutZeroFraction(toNumber)
	forms := []form{{`19.99`, toNumber}, {`"19.99"`, inQuotes(toNumber)}, {`19`, whole}}
	if t.quoted && !isString(t.Type) {
		forms = []form{{`19.99`, inQuotes(toNumber)}, {`19`, inQuotes(whole)}}
	}
	return choose(t.Type, "a decimal", "string, float64, big.Rat or an integer", forms...)
}

// documentConversion returns the conversion for a JSON column.
func (r *Reader) documentConversion(t target, column string) conversion {
	switch {
	case t.Type == rawType:
		if r.isNew("document " + column) {
			r.log.Warn("a json.RawMessage gets a JSON column as Debezium writes it, inside a string; to get the document, use []byte or a struct",
				"column", printable.Head(column, 80))
		}
		return nil
	case decodesItself(t.Type):
		if accepts(t.Type, `"{}"`, `"[]"`, `"null"`) || !accepts(t.Type, `{}`, `[]`) {
			return nil
		}
	case t.quoted || isString(t.Type) || t.Type == anyType:
		return nil
	case t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return inQuotes(func(dst, raw []byte) ([]byte, error) {
			document, err := appendDocument(nil, raw)
			return base64.StdEncoding.AppendEncode(dst, document), err
		})
	}
	return appendDocument
}

func appendDocument(dst, raw []byte) ([]byte, error) {
	if raw[0] != '"' {
		return append(dst, raw...), nil
	}
	// An invalid document could add members to the row.
	document := jsonplan.Unquote(raw)
	if !json.Valid(document) {
		return nil, errors.New("it is not JSON; use a string")
	}
	return append(dst, document...), nil
}
