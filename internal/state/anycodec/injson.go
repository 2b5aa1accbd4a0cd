package anycodec

import (
	"fmt"
	"strings"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/encoding/exact"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// InJSON returns the description of the same type for a job with snapshot.FormJSON. Only its method State differs.
func (t *Type) InJSON() *Type { return &Type{Type: t.Type, avro: t.avro, exact: t} }

// InJSON returns the codec that a job with snapshot.FormJSON uses in place of c. That is c itself, which may be nil,
// unless c is the exact form of a JSON type, or of a message with JSON methods, outside tables.
func (c *Codec) InJSON() *Codec {
	if c == nil || c.Replaced == nil || !schema.FormOf(c.Format.Schema).ReplacesJSON() {
		return c
	}
	inJSON := *c.Replaced
	inJSON.Exact = c
	inJSON.Append = c.appendJSON
	inJSON.Resolve = c.resolveForJSON
	if c.Replaced.Format.ID != "json" {
		inJSON.Resolve = c.resolveForMessageJSON
	}
	return &inJSON
}

func (c *Codec) appendJSON(dst []byte, v erased.Ref) ([]byte, error) {
	out, err := c.Replaced.Append(dst, v)
	if err != nil {
		return out, fmt.Errorf("%w; the job stores %v as JSON: set %s=%s to store it field by field", err, c.Values, snapshot.JSONFormKey, snapshot.FormExact)
	}
	return out, nil
}

// resolveForJSON reads each format other than JSON as the exact form does, so that both forms accept the same
// changes of a type.
func (c *Codec) resolveForJSON(stored codec.Format) (Decoder, []change.Note, error) {
	if stored.ID == c.Replaced.Format.ID {
		return c.Replaced.Resolve(stored)
	}
	decode, notes, err := c.Resolve(stored)
	if err != nil {
		return nil, nil, err
	}
	altered := exact.AlteredByJSON(c.Values)
	if len(altered) == 0 {
		return decode, notes, nil
	}
	if schema.FormOf(stored.Schema) == (schema.Form{}) && !exact.Of(c.Values, schema.FormOf(c.Format.Schema)).HasHiddenField() {
		// The type has only now become a JSON type. This decoder checks each value, so it needs no warning.
		if checked, notes, err := c.Replaced.Resolve(stored); err == nil {
			return withRemedy(checked), notes, nil
		}
	}
	return decode, append(notes, change.Warning.Notef("it is converted to JSON, which %s; set %s=%s to keep the values as they are",
		strings.Join(altered, ", "), snapshot.JSONFormKey, snapshot.FormExact)), nil
}

// resolveForMessageJSON is resolveForJSON for a type of which only the messages are stored as JSON.
func (c *Codec) resolveForMessageJSON(stored codec.Format) (Decoder, []change.Note, error) {
	decode, notes, err := c.Replaced.Resolve(stored)
	if err == nil && schema.FormOf(stored.Schema).Base == schema.MessageJSONBase {
		notes = append(notes, change.Caution.Notef("its messages are converted to JSON, which %s; set %s=%s to keep them",
			strings.Join(exact.AlteredByJSON(c.Values), ", "), snapshot.JSONFormKey, snapshot.FormExact))
	}
	return decode, notes, err
}

// withRemedy names the key in the errors of a conversion to JSON.
func withRemedy(decode Decoder) Decoder {
	return func(src []byte, v erased.Ref) error {
		if err := decode(src, v); err != nil {
			return fmt.Errorf("%w; %s=%s avoids the conversion to JSON", err, snapshot.JSONFormKey, snapshot.FormExact)
		}
		return nil
	}
}

// Recoder returns the codec to use in place of a codec of state, or its argument.
type Recoder = func(*Codec) *Codec

// Recode returns an agg.Aggregator of the same types and the same Kind as a, whose records have the codecs that
// replace returns. Only the aggregators of package agg change.
func Recode(a any, replace Recoder) any {
	if r, ok := a.(interface{ Recoded(Recoder) any }); ok {
		return r.Recoded(replace)
	}
	return a
}
