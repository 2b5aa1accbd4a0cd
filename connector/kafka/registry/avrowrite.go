package registry

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"sync"
	"sync/atomic"

	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/avroread"
	"github.com/weirstream/weir/internal/encoding/avrotype"
)

// avroWriter writes the values of one Go type with one schema.
type avroWriter struct {
	registry *Registry
	config   config
	typ      reflect.Type
	// schema is the text that is registered.
	schema string

	// mu is held to get the id, and to set the fields below. prefix is set last.
	mu      sync.Mutex
	encoder *avroread.Writer
	// branch selects config.record if the schema is a union.
	branch []byte
	// prefix has the id and the branch. It is nil until the schema has an id.
	prefix atomic.Pointer[[]byte]
}

// singleAvroWriter returns the writer of a codec of one type.
func singleAvroWriter(r *Registry, g avrotype.Type, opts []Option) (*avroWriter, error) {
	t := g.Go
	c, err := newConfig(opts)
	if err != nil {
		return nil, err
	}
	name := cmp.Or(c.record, recordName(pointee(t).Name()))
	if given, err := avroread.Parse(c.schema); err == nil && given.IsRecord() {
		name = given.Name()
	} else if c.perRecord && c.record == "" && pointee(t).Name() == "" {
		return nil, errNoRecordName
	}
	var inferred *avro.Schema
	if c.infersSchema() {
		namespace, short := splitName(name)
		inferred, err = inferRecord(pointee(t), func() (*avro.Schema, error) { return inferSchema(g, namespace, short) })
		if err != nil {
			return nil, err
		}
	}
	return newAvroWriter(r, c.forRecord(name), t, inferred)
}

// newAvroWriter returns the writer of t. inferred is nil unless c infers the schema.
func newAvroWriter(r *Registry, c config, t reflect.Type, inferred *avro.Schema) (*avroWriter, error) {
	if err := avroread.Check(t); err != nil {
		return nil, fmt.Errorf("no Avro schema for %s: %w", t, err)
	}
	w := &avroWriter{registry: r, config: c, typ: t}
	if err := w.useOwn(inferred); err != nil {
		return nil, fmt.Errorf("writer schema for %s: %w", t, err)
	}
	return w, nil
}

// useOwn sets the encoder to the schema of the option Schema, or to the inferred schema s, if there is either.
func (w *avroWriter) useOwn(s *avro.Schema) (err error) {
	if w.config.schema != "" {
		s, err = avro.Parse(w.config.schema, avro.WithLaxNames(nil))
	}
	if err != nil || s == nil {
		return err
	}
	w.schema = s.String()
	if w.config.record != "" {
		if w.branch, s, err = avroread.SelectRecord(w.config.record, w.schema); err != nil {
			return err
		}
	}
	if w.config.infersSchema() {
		w.encoder = avroread.InferredWriter(s)
		return nil
	}
	w.encoder, err = avroread.NewWriter(s, w.typ)
	return err
}

// append is a caseWriter.
func (w *avroWriter) append(by caller, dst []byte, pointer any) ([]byte, error) {
	prefix := w.prefix.Load()
	if prefix == nil {
		var err error
		if prefix, err = w.register(by); err != nil {
			return dst, err
		}
	}
	out, err := w.encoder.Append(by.context(), append(dst, *prefix...), pointer)
	if err != nil {
		return dst, fmt.Errorf("encode avro: %w", err)
	}
	return out, nil
}

// register gets the id of the schema that is written.
func (w *avroWriter) register(by caller) (*[]byte, error) {
	if !w.config.writes() {
		return nil, connector.Fatal(errors.New("encode avro: the codec has no subject; set it with registry.Subject"))
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if p := w.prefix.Load(); p != nil {
		return p, nil
	}
	var id int
	err := w.registry.call(by, "getting a schema's id from the schema registry", func(ctx context.Context) (err error) {
		if w.config.selectsSchema() {
			id, err = w.useSelected(ctx)
		} else {
			id, err = w.registry.idOf(ctx, w.config, w.schema)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	p := append(binary.BigEndian.AppendUint32([]byte{0}, uint32(id)), w.branch...)
	w.prefix.Store(&p)
	return &p, nil
}

// useSelected sets the encoder to the schema of UseLatest or UseID, and returns the schema's id.
func (w *avroWriter) useSelected(ctx context.Context) (int, error) {
	s, err := w.registry.selectedSchema(ctx, w.config, sr.TypeAvro)
	if err != nil {
		return 0, err
	}
	texts, err := w.registry.avroTexts(ctx, schemaID{number: uint32(s.ID)}, s.Schema, map[sr.SchemaReference]bool{})
	if err != nil {
		return 0, err
	}
	if w.config.record != "" {
		var record *avro.Schema
		if w.branch, record, err = avroread.SelectRecord(w.config.record, texts...); err != nil {
			return 0, w.registry.cannotWrite(s.ID, err)
		}
		texts = []string{record.String()}
	}
	if w.encoder, err = avroread.WriterFor(w.typ, texts...); err != nil {
		return 0, w.registry.cannotWrite(s.ID, err)
	}
	return s.ID, nil
}

// idOf registers a schema, or looks it up.
func (r *Registry) idOf(ctx context.Context, c config, schema string) (int, error) {
	s := sr.Schema{Schema: schema}
	if !c.lookup {
		id, err := r.client.RegisterSchema(ctx, c.subject, s, -1, -1)
		if err == nil {
			return id, nil
		}
		failure := r.failed("register the schema for subject "+c.subject, err)
		answer, ok := errors.AsType[*sr.ResponseError](err)
		if ok && answer.StatusCode == http.StatusConflict && c.infersSchema() {
			failure = fmt.Errorf(`%w; an added field needs a tag such as avro:",default=0", `+
				`and a renamed type needs its old name in registry.RecordName or the tag record`, failure)
		}
		return 0, failure
	}
	found, err := r.client.LookupSchema(ctx, c.subject, s)
	if answer, ok := errors.AsType[*sr.ResponseError](err); ok && sr.IsNotFoundError(answer.ErrorCode) {
		return 0, r.refused(fmt.Sprintf("schema registry at %s: subject %s", r.urls(), c.subject), describe(answer),
			"register the schema, or leave out registry.LookUp: "+schema)
	}
	if err != nil {
		return 0, r.failed("look up the schema in subject "+c.subject, err)
	}
	return found.ID, nil
}
