package registry

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/avroread"
	"github.com/weirstream/weir/internal/base/health"
	"github.com/weirstream/weir/internal/gotype/marshaler"
)

// Avro returns a codec that encodes each value in Avro, preceded by the id of its schema in the
// registry. Use it for Kafka records, not for state, which has its own codecs.
//
// Reading matches the columns of the writer's schema with the fields of T at every depth. A field
// takes the column of its name or its tag avro:"name", else of an alias (avro:",alias=old"), else
// of its json tag, else of its name without regard to case and underscores. Other columns are
// skipped. A field without a column gets its default (avro:",default=EUR") or its zero value, with
// one warning in the job's log unless it has a default or is a pointer. It is an error if no field
// matches, or if a value does not fit its field. Null is the zero value. A pointer to a struct
// follows the rules of the struct. Each schema is fetched when its first record is read.
//
// Writing uses the schema of Schema, UseLatest or UseID, or else a schema inferred from T, in which
// time.Time has millisecond precision unless its tag is avro:",timestamp-micros". The schema is
// registered when the first value is written. A type is refused if the inferred schema would lose a
// field, as it does where a struct embeds time.Time. A field that is shadowed by a field of the
// enclosing struct is omitted without an error.
//
// A schema that is not inferred may be less precise than T: a float or double column rounds numbers,
// and a column of times or dates cuts a time.Time or time.Duration to its unit. The first value that
// each column changes causes a warning in the job's log. A number beyond the range of its column is an
// error, and so is a decimal with more places than its column.
//
// A record is undecodable if its bytes or its id are wrong, or if its schema is not Avro or is
// incompatible with T. A failure of the registry returns an error that wraps codec.ErrUnavailable.
// The error is also connector.ErrFatal if the registry refuses the login or the schema that is
// written, returns an invalid schema, or lacks a referenced schema.
func Avro[T any](r *Registry, opts ...Option) (codec.Codec[T], error) {
	if r == nil {
		return nil, errors.New("avro codec for a schema registry: the registry is nil; create it with registry.New")
	}
	c := &avroCodec[T]{registry: r}
	c.variables.reuse = isReusable(reflect.TypeFor[T]())
	var err error
	if c.config, err = newConfig(opts); err != nil {
		return nil, err
	}
	if c.writer, err = writerSchema[T](c.config); err != nil {
		return nil, err
	}
	if err := avroread.Check(reflect.TypeFor[T]()); err != nil {
		return nil, fmt.Errorf("no Avro schema for %s: %w", reflect.TypeFor[T](), err)
	}
	c.encoder = avroread.InferredWriter(c.writer)
	if c.config.schema != "" {
		if c.encoder, err = avroread.NewWriter(c.writer, reflect.TypeFor[T]()); err != nil {
			return nil, fmt.Errorf("writer schema for %s: %w", reflect.TypeFor[T](), err)
		}
	}
	c.readers.Store(&map[schemaID]reader{})
	return c, nil
}

// writerSchema returns the schema to write with. It may be nil if the codec only reads, or takes
// the schema from the registry.
func writerSchema[T any](c config) (*avro.Schema, error) {
	t := reflect.TypeFor[T]()
	if c.schema != "" {
		schema, err := avro.Parse(c.schema, avro.WithLaxNames(nil))
		if err != nil {
			return nil, fmt.Errorf("writer schema for %s: %w", t, err)
		}
		return schema, nil
	}
	if c.subject == "" || c.selectsSchema() {
		return nil, nil
	}
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return nil, fmt.Errorf("no Avro schema for %s, which is not a struct: set the schema with registry.Schema", t)
	}
	schema, err := inferSchema[T](recordName(t.Name()))
	if err != nil {
		return nil, fmt.Errorf("no Avro schema for %s: %w; set the schema with registry.Schema", t, err)
	}
	// The AppendText that codec.Timestamp inherits agrees with its own MarshalText.
	if loss := marshaler.VisibleAvroLoss(t, reflect.TypeFor[codec.Timestamp]()); loss != "" {
		return nil, fmt.Errorf("the inferred Avro schema would lose a part of %s: %s; give the embedded field a name, or set the schema with registry.Schema", t, loss)
	}
	return schema, nil
}

// inferSchema returns the schema of a struct. The library refuses the numeric field types
// of package codec unless they have a logical type in their tag, because they read text
// but do not write it.
func inferSchema[T any](name string) (*avro.Schema, error) {
	if schema, err := avro.SchemaFor[T](avro.WithName(name)); err == nil {
		return schema, nil
	}
	schema, err := avro.SchemaFor[T](avro.WithName(name),
		avro.CustomType{GoType: reflect.TypeFor[codec.UnixSeconds](), AvroType: "double"},
		avro.CustomType{GoType: reflect.TypeFor[codec.UnixMillis](), AvroType: "long", LogicalType: "timestamp-millis"},
		avro.CustomType{GoType: reflect.TypeFor[codec.UnixMicros](), AvroType: "long", LogicalType: "timestamp-micros"},
		avro.CustomType{GoType: reflect.TypeFor[codec.LenientInt](), AvroType: "long"},
		avro.CustomType{GoType: reflect.TypeFor[codec.LenientFloat](), AvroType: "double"})
	if err != nil {
		return nil, err
	}
	return avro.Parse(schema.String()) // The custom types would match every long and double.
}

// recordName converts the name of a type to a valid Avro name.
func recordName(name string) string {
	name = strings.Map(func(r rune) rune {
		if r == '_' || '0' <= r && r <= '9' || 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' {
			return r
		}
		return '_'
	}, name)
	if name == "" {
		return "Record"
	}
	return name
}

type avroCodec[T any] struct {
	registry *Registry
	config   config
	writer   *avro.Schema     // the schema that is registered
	encoder  *avroread.Writer // set before prefix

	prefix atomic.Pointer[[]byte] // the header of written records; nil until the schema has an id

	mu      sync.Mutex // held to change the fields below, and to get the id
	readers atomic.Pointer[map[schemaID]reader]

	variables variables[T]

	warned sync.Map // the warnings that were logged
}

// reader decodes the records of one writer schema, or holds the reason why it cannot.
type reader struct {
	decoder *avroread.Decoder
	mark    *avroread.DeletionMark
	err     error
}

// Format identifies the encoding. It has no schema, because the registry stores the schemas.
func (c *avroCodec[T]) Format() codec.Format { return codec.Format{ID: "registry-avro", Version: 1} }

func (c *avroCodec[T]) Decode(src []byte) (T, error) { return c.decode(caller{}, src) }

func (c *avroCodec[T]) decode(by caller, src []byte) (v T, err error) {
	if v, err = c.decodeFramed(by, src); err != nil {
		err = decodeAfterHeader(src, false, err, func(data []byte) (err error) {
			v, err = c.decodeFramed(by, data)
			return err
		})
	}
	return v, err
}

// decodeFramed decodes a schema id and the value that follows it.
func (c *avroCodec[T]) decodeFramed(by caller, src []byte) (v T, err error) {
	id, size, err := parseSchemaID(src)
	if err != nil {
		return v, undecodable(0, err)
	}
	decoder, err := c.reader(by, id)
	if err != nil {
		if errors.Is(err, codec.ErrUnavailable) {
			return v, err
		}
		return v, undecodable(1, err)
	}
	own := c.variables.take()
	rest, _, err := decoder.Decode(src[size:], own)
	if err == nil && len(rest) > 0 {
		err = fmt.Errorf("%d bytes too many", len(rest))
	}
	if err != nil {
		return v, undecodable(len(src)-len(rest), err)
	}
	v = *own
	c.variables.release(own)
	return v, nil
}

func undecodable(offset int, err error) error {
	return &codec.DecodeError{Format: "avro", Offset: offset, Err: err}
}

// reader returns the decoder for records that were written with the schema of an id.
func (c *avroCodec[T]) reader(by caller, id schemaID) (*avroread.Decoder, error) {
	if r, ok := (*c.readers.Load())[id]; ok {
		return r.decoder, r.err
	}
	writer, err := c.registry.schema(by, id)
	if err != nil {
		return nil, err
	}
	var r reader
	if r.decoder, err = avroread.NewDecoder(writer, reflect.TypeFor[T]()); err != nil {
		r.err = fmt.Errorf("schema %v of the registry as %s: %w", id, reflect.TypeFor[T](), err)
	} else {
		c.warn(by, id, r.decoder.Warnings)
		r.mark = avroread.NewDeletionMark(writer, reflect.TypeFor[T]())
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	readers := maps.Clone(*c.readers.Load())
	readers[id] = r
	c.readers.Store(&readers)
	return r.decoder, r.err
}

// MarksDeletion reports whether a value that the codec has decoded has the column __deleted set to true,
// and T has no field for it. kafka.TableSource calls it.
func (c *avroCodec[T]) MarksDeletion(src []byte) bool {
	id, size, err := parseSchemaID(src)
	return err == nil && (*c.readers.Load())[id].mark.IsSet(src[size:])
}

// warn logs each warning once, however many schemas and subtasks give rise to it.
func (c *avroCodec[T]) warn(by caller, id schemaID, warnings []string) {
	for _, warning := range warnings {
		if _, logged := c.warned.LoadOrStore(warning, true); !logged {
			health.Logger(by.context()).Warn(warning, "schema", id)
		}
	}
}

func (c *avroCodec[T]) Append(dst []byte, v T) ([]byte, error) { return c.encode(caller{}, dst, v) }

func (c *avroCodec[T]) encode(by caller, dst []byte, v T) ([]byte, error) {
	prefix := c.prefix.Load()
	if prefix == nil {
		var err error
		if prefix, err = c.register(by); err != nil {
			return dst, err
		}
	}
	own := c.variables.take()
	*own = v
	out, err := c.encoder.Append(by.context(), append(dst, *prefix...), own)
	if err != nil {
		return dst, fmt.Errorf("encode avro: %w", err)
	}
	c.variables.release(own)
	return out, nil
}

// register gets the id of the schema that is written.
func (c *avroCodec[T]) register(by caller) (*[]byte, error) {
	if !c.config.writes() {
		return nil, connector.Fatal(errors.New("encode avro: the codec has no subject; set it with registry.Subject"))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if p := c.prefix.Load(); p != nil {
		return p, nil
	}
	var id int
	err := c.registry.call(by, "getting a schema's id from the schema registry", func(ctx context.Context) (err error) {
		if c.config.selectsSchema() {
			id, err = c.useSelected(ctx)
		} else {
			id, err = c.registry.idOf(ctx, c.config, c.writer.String())
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	p := binary.BigEndian.AppendUint32([]byte{0}, uint32(id))
	c.prefix.Store(&p)
	return &p, nil
}

// useSelected sets the encoder to the schema of UseLatest or UseID, and returns the schema's id.
func (c *avroCodec[T]) useSelected(ctx context.Context) (int, error) {
	s, err := c.registry.selectedSchema(ctx, c.config, sr.TypeAvro)
	if err != nil {
		return 0, err
	}
	texts, err := c.registry.avroTexts(ctx, schemaID{number: uint32(s.ID)}, s.Schema, map[sr.SchemaReference]bool{})
	if err != nil {
		return 0, err
	}
	if c.encoder, err = avroread.WriterFor(reflect.TypeFor[T](), texts...); err != nil {
		return 0, c.registry.cannotWrite(s.ID, err)
	}
	return s.ID, nil
}

// idOf registers a schema, or looks it up.
func (r *Registry) idOf(ctx context.Context, c config, schema string) (int, error) {
	s := sr.Schema{Schema: schema}
	if !c.lookup {
		id, err := r.client.RegisterSchema(ctx, c.subject, s, -1, -1)
		if err != nil {
			return 0, r.failed("register the schema for subject "+c.subject, err)
		}
		return id, nil
	}
	found, err := r.client.LookupSchema(ctx, c.subject, s)
	if answer, ok := errors.AsType[*sr.ResponseError](err); ok && sr.IsNotFoundError(answer.ErrorCode) {
		return 0, r.refused(fmt.Sprintf("schema registry at %s: subject %s", r.urls(), c.subject), describe(answer), "register the schema, or leave out registry.LookUp: "+schema)
	}
	if err != nil {
		return 0, r.failed("look up the schema in subject "+c.subject, err)
	}
	return found.ID, nil
}
