package registry

// This file holds what the codecs of several types share. Such a codec is a framedCodec whose decoders choose a field
// by the name of the record, and which has a writer with its own schema id for each field.

import (
	"errors"

	"github.com/weirstream/weir/connector/kafka/registry/internal/payload"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// caseWriter appends a schema id and the value to which a pointer points.
type caseWriter func(by caller, dst []byte, pointer any) ([]byte, error)

// newOneOfConfig is newConfig for a codec of several types. It completes o.
func newOneOfConfig(o *payload.OneOf, opts []Option) (config, error) {
	c, err := parseOptions(opts)
	if err == nil && c.record != "" {
		err = errors.New(`registry.RecordName is for a codec of one type; ` +
			`name the record of each field with the tag record:"name"`)
	}
	if err == nil && c.accepted != nil {
		err = errNamesOwnRecords
	}
	o.SkipsUnknown = c.skipsUnknown
	return c, err
}

// framedWriters returns the writers of cases that have an Encoding.
func framedWriters(r *Registry, o *payload.OneOf, c config) (writers []caseWriter, _ error) {
	for _, one := range o.Cases {
		f := newFraming(r, one.Encoding, c.forRecord(one.Name))
		if err := f.prepareSchema(); err != nil {
			return nil, err
		}
		writers = append(writers, func(by caller, dst []byte, pointer any) ([]byte, error) {
			return framedCodec[any]{framing: f, by: by}.Append(dst, pointer)
		})
	}
	return writers, nil
}

// caseDecoder decodes a record, and returns its case and the target of that field.
type caseDecoder func(src []byte) (*payload.Case, erased.Ref, error)

// refusing returns the decoder of the records of one type that cannot be read.
func refusing(err error) caseDecoder {
	return func([]byte) (*payload.Case, erased.Ref, error) { return nil, erased.Ref{}, err }
}

func typedDecoder[T any](decode caseDecoder) func([]byte) (T, error) {
	return func(src []byte) (zero T, _ error) {
		c, target, err := decode(src)
		if err != nil {
			return zero, err
		}
		return payload.With[T](c, target), nil
	}
}
