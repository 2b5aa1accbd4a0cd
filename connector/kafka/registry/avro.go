package registry

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/internal/avroread"
	"github.com/weirstream/weir/internal/encoding/avrotype"
)

// Avro returns a codec that encodes each value in Avro, preceded by the id of its schema in the
// registry. Use it for Kafka records, not for state, which has its own codecs.
//
// Reading matches the columns of the writer's schema with the fields of T at every depth. A field
// takes the column of its name or its tag avro:"name", else of an alias (avro:",alias=old"), else
// of its json tag, else of its name without regard to case and underscores. Other columns are
// skipped. A field without a column gets its default (avro:",default=EUR"), or stays nil if it is a
// pointer. A record is undecodable if another field has no column, if no field matches, or if a value
// does not fit its field. Null is the zero value. A pointer to a struct
// follows the rules of the struct. Each schema is fetched when its first record is read.
//
// If T is a struct, a record with another name than the first record ends the job, even if its fields fit. Namespaces do
// not count, and a renamed record may list its old name in "aliases". See [AvroOneOf] and [AcceptRecords].
//
// Writing uses the schema of Schema, UseLatest or UseID, or else a schema inferred from T, in which
// time.Time has millisecond precision unless its tag is avro:",timestamp-micros". The schema is
// registered when the first value is written. A type is refused if the inferred schema would lose a
// field, as it does where a struct embeds time.Time. A field that is shadowed by a field of the
// enclosing struct is omitted without an error.
//
// In a union with several records, at any depth, a value takes the record that has the name of its Go type, or else the
// only one that holds all its fields. If several do, it takes the first, with a warning.
//
// A schema that is not inferred may be less precise than T: a float or double column rounds numbers,
// and a column of times or dates cuts a time.Time, a time.Duration or a string in RFC 3339 to its unit.
// The first value that each column changes causes a warning in the job's log. A number beyond the range
// of its column is an error. So is a number that an int, long or decimal column cannot hold exactly, and a
// codec.Timestamp or an epoch type of package codec that is more precise than its column.
//
// A record is undecodable if its bytes or its id are wrong, or if its schema is not Avro or is
// incompatible with T. A failure of the registry returns an error that wraps codec.ErrUnavailable.
// The error is also connector.ErrFatal if the registry refuses the login or the schema that is
// written, returns an invalid schema, or lacks a referenced schema.
func Avro[T any](r *Registry, opts ...Option) (codec.Codec[T], error) {
	if r == nil {
		return nil, errNilRegistry("avro")
	}
	writer, err := singleAvroWriter(r, avrotype.Of[T](), opts)
	if err != nil {
		return nil, err
	}
	c := &avroCodec[T]{registry: r, writer: writer}
	c.names = newOneType(reflect.TypeFor[T](), writer.config, "registry.AvroOneOf")
	c.unbound = c.names.guard(caller{})
	c.variables.reuse = isReusable(reflect.TypeFor[T]())
	c.readers.Store(&map[schemaID]*reader{})
	return c, nil
}

type avroCodec[T any] struct {
	registry *Registry
	writer   *avroWriter

	mu      sync.Mutex // held to change readers
	readers atomic.Pointer[map[schemaID]*reader]

	variables variables[T]

	names *oneType
	// unbound is the guard for Decode without a context.
	unbound *typeGuard
}

// reader decodes the records of one writer schema, or holds the reason why it cannot.
type reader struct {
	decoder *avroread.Decoder
	mark    *avroread.DeletionMark
	// record is the name of a schema that is a record. branches is nil unless the schema is a union.
	record   *recordType
	branches []*recordType
	isValid  func([]byte) bool
	err      error
}

// Format identifies the encoding. It has no schema, because the registry stores the schemas.
func (c *avroCodec[T]) Format() codec.Format { return codec.Format{ID: "registry-avro", Version: 1} }

func (c *avroCodec[T]) Decode(src []byte) (T, error) { return c.decode(caller{}, c.unbound, src) }

func (c *avroCodec[T]) decode(by caller, guard *typeGuard, src []byte) (v T, err error) {
	if v, err = c.decodeFramed(by, guard, src); err != nil {
		err = decodeAfterHeader(src, false, err, c.isValid, func(data []byte) (err error) {
			v, err = c.decodeFramed(by, guard, data)
			return err
		})
	}
	return v, err
}

// isValid reports whether src is the id of a schema that has been fetched, and a value of that schema.
func (c *avroCodec[T]) isValid(src []byte) bool {
	id, size, err := parseSchemaID(src)
	r := (*c.readers.Load())[id]
	return err == nil && r != nil && r.isValid(src[size:])
}

// decodeFramed decodes a schema id and the value that follows it.
func (c *avroCodec[T]) decodeFramed(by caller, guard *typeGuard, src []byte) (v T, err error) {
	id, size, err := parseSchemaID(src)
	if err != nil {
		return v, undecodable(0, err)
	}
	r, err := c.reader(by, id)
	if err != nil {
		if errors.Is(err, codec.ErrUnavailable) {
			return v, err
		}
		return v, undecodable(1, err)
	}
	own := c.variables.take()
	rest, _, err := r.decoder.Decode(src[size:], own)
	if err == nil && len(rest) > 0 {
		err = fmt.Errorf("%d bytes too many", len(rest))
	}
	if err != nil {
		return v, undecodable(len(src)-len(rest), err)
	}
	if err := guard.admit(r.recordOf(src[size:])); err != nil {
		return v, err
	}
	v = *own
	c.variables.release(own)
	return v, nil
}

// recordOf returns the name of a value that the decoder has accepted, or nil if the value is no record.
func (r *reader) recordOf(value []byte) *recordType {
	if r.branches == nil {
		return r.record
	}
	index, _ := binary.Varint(value)
	return r.branches[index]
}

func undecodable(offset int, err error) error {
	return &codec.DecodeError{Format: "avro", Offset: offset, Err: err}
}

// reader returns the decoder for records that were written with the schema of an id.
func (c *avroCodec[T]) reader(by caller, id schemaID) (*reader, error) {
	if r, ok := (*c.readers.Load())[id]; ok {
		return r, r.err
	}
	writer, err := c.registry.schema(by, id)
	if err != nil {
		return nil, err
	}
	r := &reader{record: recordTypeOf(writer), branches: branchTypes(writer, reflect.TypeFor[T]()), isValid: writer.Validator()}
	if r.decoder, err = avroread.NewDecoder(writer, reflect.TypeFor[T]()); err != nil {
		r.err = fmt.Errorf("schema %v of the registry as %s: %w", id, reflect.TypeFor[T](), err)
	} else {
		r.mark = avroread.NewDeletionMark(writer, reflect.TypeFor[T]())
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	readers := maps.Clone(*c.readers.Load())
	readers[id] = r
	c.readers.Store(&readers)
	return r, r.err
}

// UnreadColumn returns a column for which T has no field, given a value that the codec has decoded. It returns "" if
// all columns have one. The table sources of package kafka call it for keys.
func (c *avroCodec[T]) UnreadColumn(src []byte) string {
	id, _, err := parseSchemaID(src)
	r := (*c.readers.Load())[id]
	if err != nil || r == nil || r.decoder == nil {
		return ""
	}
	return r.decoder.Unread
}

// MarksDeletion reports whether a value that the codec has decoded has the column __deleted set to true,
// and T has no field for it. kafka.TableSource calls it.
func (c *avroCodec[T]) MarksDeletion(src []byte) bool {
	id, size, err := parseSchemaID(src)
	r := (*c.readers.Load())[id]
	return err == nil && r != nil && r.mark.IsSet(src[size:])
}

// recordTypeOf returns nil unless s is a record.
func recordTypeOf(s *avroread.Schema) *recordType {
	if !s.IsRecord() {
		return nil
	}
	return newRecordType(s.Name(), s.Aliases()...)
}

// branchTypes returns recordTypeOf for each branch of a union that is read into t.
func branchTypes(union *avroread.Schema, t reflect.Type) (types []*recordType) {
	for _, branch := range union.Branches() {
		types = append(types, recordTypeOf(branch))
	}
	isOwn := func(r *recordType) bool { return r != nil && r.names[0] == pointee(t).Name() }
	hasOwn := slices.ContainsFunc(types, isOwn)
	for _, r := range types {
		if r != nil {
			r.isForeign = hasOwn && !isOwn(r)
		}
	}
	return types
}

func (c *avroCodec[T]) Append(dst []byte, v T) ([]byte, error) { return c.encode(caller{}, dst, v) }

func (c *avroCodec[T]) encode(by caller, dst []byte, v T) ([]byte, error) {
	own := c.variables.take()
	*own = v
	out, err := c.writer.append(by, dst, own)
	if err == nil {
		c.variables.release(own)
	}
	return out, err
}
