package registry

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/kafka/registry/internal/payload"
	"github.com/weirstream/weir/internal/gotype/erased"
)

// Framed returns a codec that puts a schema id before an encoding. It is exported for
// the subpackages of this package; programs use Avro, JSON or protoschema.New.
func Framed[T any](r *Registry, encoding payload.Encoding[T], opts ...Option) (codec.Codec[T], error) {
	if r == nil {
		return nil, errNilRegistry(encoding.Name)
	}
	f := newFraming(r, encoding, config{})
	if err := f.configure(opts); err != nil {
		return nil, err
	}
	f.names = oneTypeOf(encoding, f.config)
	return framedCodec[T]{framing: f, guard: f.names.guard(caller{})}, nil
}

func errNilRegistry(format string) error {
	return fmt.Errorf("%s codec for a schema registry: the registry is nil; create it with registry.New", format)
}

func newFraming[T any](r *Registry, encoding payload.Encoding[T], c config) *framing[T] {
	f := &framing[T]{
		registry: r,
		config:   c,
		encoding: encoding,
		turn:     make(chan struct{}, 1),
		unknown:  map[schemaID]unknownID{},
	}
	f.decoders.Store(&map[schemaID]payloadDecoder[T]{})
	return f
}

// configure applies the options, which concern writing.
func (f *framing[T]) configure(opts []Option) (err error) {
	if o := f.encoding.OneOf; o != nil {
		if f.config, err = newOneOfConfig(o, opts); err == nil {
			f.cases, err = framedWriters(f.registry, o, f.config)
		}
		return err
	}
	c, err := newConfig(opts)
	switch name := f.encoding.Record; {
	case err != nil:
		return err
	case c.record != "" && c.record != name:
		return fmt.Errorf("the schema has its own name %s: leave out registry.RecordName", name)
	case c.accepted != nil && f.encoding.TypeName == nil:
		return errNamesOwnRecords
	case c.perRecord && name == "":
		return errNoRecordName
	}
	f.config = c.forRecord(f.encoding.Record)
	return f.prepareSchema()
}

// prepareSchema sets the schema to register, if the codec needs one.
func (f *framing[T]) prepareSchema() (err error) {
	if f.config.infersSchema() || f.config.schema != "" {
		f.writer, err = f.encoding.Schema(f.config.schema)
	}
	return err
}

// framing is what a codec shares with its bound copies.
type framing[T any] struct {
	registry *Registry
	config   config
	encoding payload.Encoding[T]
	writer   *payload.Schema
	// cases has a writer for each case of encoding.OneOf.
	cases []caseWriter
	names *oneType

	encoder atomic.Pointer[payloadEncoder[T]] // nil before the writer's schema has an id
	// decoders is replaced, never changed, by the holder of turn.
	decoders atomic.Pointer[map[schemaID]payloadDecoder[T]]

	// turn is a lock whose wait can be canceled. It guards unknown, and is held during requests so
	// that each request is sent once.
	turn    chan struct{}
	unknown map[schemaID]unknownID
}

// lock acquires f.turn. Unless it returns an error, the caller must call unlock.
func (f *framing[T]) lock(by caller) error {
	select {
	case f.turn <- struct{}{}:
		return nil
	case <-by.context().Done():
		return f.registry.failed("wait for a request", by.context().Err())
	}
}

func (f *framing[T]) unlock() { <-f.turn }

type framedCodec[T any] struct {
	*framing[T]
	by    caller
	guard *typeGuard
}

// WithContext implements codec.ContextBinder.
func (c framedCodec[T]) WithContext(ctx context.Context) codec.Codec[T] {
	return framedCodec[T]{c.framing, caller{ctx}, c.names.guard(caller{ctx})}
}

func (c framedCodec[T]) Format() codec.Format {
	return codec.Format{ID: "registry-" + c.encoding.Name, Version: 1}
}

func (c framedCodec[T]) Decode(src []byte) (v T, err error) {
	if v, err = c.decodeFramed(src); err != nil {
		err = decodeAfterHeader(src, c.encoding.Type == sr.TypeProtobuf, err, c.isValid, func(data []byte) (err error) {
			v, err = c.decodeFramed(data)
			return err
		})
	}
	return v, err
}

// isValid reports whether src is the id of a schema that has been fetched, and data in the encoding of that schema.
func (f *framing[T]) isValid(src []byte) bool {
	id, size, err := parseSchemaID(src)
	isValid := (*f.decoders.Load())[id].isValid
	return err == nil && isValid != nil && isValid(src[size:])
}

// decodeFramed decodes a schema id and the value that follows it.
func (c framedCodec[T]) decodeFramed(src []byte) (T, error) {
	var zero T
	id, offset, err := parseSchemaID(src)
	if err != nil {
		return zero, &codec.DecodeError{Format: c.encoding.Name, Err: err}
	}
	d, err := c.decoder(c.by, id)
	if errors.Is(err, codec.ErrUnavailable) {
		return zero, err
	}
	if err != nil {
		return zero, &codec.DecodeError{Format: c.encoding.Name, Offset: 1, Err: err}
	}
	v, err := d.decode(src[offset:])
	if err == nil {
		if err := c.guard.admit(d.record); err != nil {
			return zero, err
		}
		return v, nil
	}
	if inner, ok := errors.AsType[*codec.DecodeError](err); ok {
		offset, err = offset+inner.Offset, inner.Err
	}
	return zero, &codec.DecodeError{Format: c.encoding.Name, Offset: offset, Err: err}
}

func (c framedCodec[T]) Append(dst []byte, v T) ([]byte, error) {
	if !c.config.writes() {
		return dst, connector.Fatal(fmt.Errorf("encode %s: the codec has no subject; set it with registry.Subject", c.encoding.Name))
	}
	if c.cases != nil {
		i, pointer, err := c.encoding.OneOf.Chosen(erased.RefTo(new(v)))
		if err != nil {
			return dst, fmt.Errorf("encode %s: %w", c.encoding.Name, err)
		}
		return c.cases[i](c.by, dst, pointer)
	}
	e, err := c.loadEncoder(c.by)
	if err != nil {
		return dst, err
	}
	out, err := e.encode(binary.BigEndian.AppendUint32(append(dst, 0), uint32(e.id)), v)
	if err != nil {
		return dst, err
	}
	return out, nil
}
