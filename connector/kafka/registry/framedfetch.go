package registry

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector/kafka/registry/internal/payload"
	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/health"
)

// payloadDecoder decodes the payloads of one schema, or holds the reason why it cannot.
type payloadDecoder[T any] struct {
	decode func([]byte) (T, error)
	err    error
	// record is nil unless the codec checks the name of the schema.
	record *recordType
	// isValid is the result of validatorOf. It is nil for a schema of another format.
	isValid func([]byte) bool
}

// unknownID is the answer for an id that the registry does not have.
type unknownID struct {
	err   error
	until time.Time
}

// decoder returns the decoder for a schema id. An error means that the record is undecodable,
// unless it wraps codec.ErrUnavailable.
func (f *framing[T]) decoder(by caller, id schemaID) (payloadDecoder[T], error) {
	d, ok := (*f.decoders.Load())[id]
	if !ok {
		if err := f.fetchDecoder(by, id); err != nil {
			return d, err
		}
		d = (*f.decoders.Load())[id]
	}
	return d, d.err
}

// fetchDecoder adds the decoder of an id to f.decoders.
func (f *framing[T]) fetchDecoder(by caller, id schemaID) error {
	if err := f.lock(by); err != nil {
		return err
	}
	defer f.unlock()
	if _, ok := (*f.decoders.Load())[id]; ok {
		return nil
	}
	if u, ok := f.unknown[id]; ok && f.registry.now().Before(u.until) {
		return u.err
	}
	log := health.Logger(by.context())
	warn := func(warning string) { log.Warn(warning, "schema", id) }
	var d payloadDecoder[T]
	err := f.registry.call(by, "fetching a schema from the schema registry", func(ctx context.Context) (err error) {
		d, err = f.requestDecoder(ctx, id, warn)
		return err
	})
	switch {
	case err == nil:
		decoders := maps.Clone(*f.decoders.Load())
		decoders[id] = d
		f.decoders.Store(&decoders)
	case !errors.Is(err, codec.ErrUnavailable):
		if len(f.unknown) >= maxUnknown {
			clear(f.unknown)
		}
		err = fmt.Errorf("%w; is this the registry that the record was written with?", err)
		f.unknown[id] = unknownID{err, f.registry.now().Add(unknownFor)}
	}
	return err
}

func (f *framing[T]) requestDecoder(ctx context.Context, id schemaID, warn func(string)) (d payloadDecoder[T], err error) {
	r, what := f.registry, fmt.Sprintf("get schema %v", id)
	s, err := r.schemaByID(ctx, id)
	switch {
	case err != nil:
		return d, r.failed(what, err)
	case s.Schema == "":
		return d, r.refused(r.describeRequest(what), errors.New("the answer has no schema"), "check sr.URLs")
	case s.Type != f.encoding.Type:
		d.err = fmt.Errorf("schema %v of the registry is of type %v, not %v; read Avro with registry.Avro, JSON with registry.JSON and Protobuf with protoschema.New", id, s.Type, f.encoding.Type)
		return d, nil
	}
	imports, err := f.importedSchemas(ctx, s)
	if err != nil {
		return d, err
	}
	d.isValid = validatorOf(s, imports)
	if f.names != nil {
		d.record = newRecordType(f.encoding.TypeName(s.Schema))
	}
	if d.decode, err = f.encoding.Decoder(s.Schema, imports, warn); errors.Is(err, payload.ErrSchema) {
		return d, r.refused(r.describeRequest(what), err, "check the schema in the registry")
	} else if err != nil {
		d.err = fmt.Errorf("schema %v of the registry: %w", id, printable.Cause(err))
	}
	return d, nil
}

// importedSchemas returns the schemas that s refers to, directly or not, including
// soft-deleted ones, if the encoding needs them. Its errors wrap codec.ErrUnavailable.
func (f *framing[T]) importedSchemas(ctx context.Context, s sr.Schema) (payload.Imports, error) {
	if !f.encoding.NeedsImports {
		return nil, nil
	}
	r := f.registry
	var imports payload.Imports
	seen := map[sr.SchemaReference]bool{}
	for queue := slices.Clone(s.References); len(queue) > 0; queue = queue[1:] {
		ref := queue[0]
		if seen[ref] {
			continue
		}
		seen[ref] = true
		found, err := r.client.SchemaByVersion(sr.WithParams(ctx, sr.ShowDeleted), ref.Subject, ref.Version)
		if err != nil {
			what := fmt.Sprintf("get version %d of %s, which has %s", ref.Version, ref.Subject, ref.Name)
			return nil, r.failedWithoutRecord(what, err, "register the schema that is referred to")
		}
		imports = append(imports, payload.Schema{Name: ref.Name, Text: found.Schema.Schema})
		queue = append(queue, found.References...)
	}
	return imports, nil
}

// failedWithoutRecord is like failed, for a request that does not depend on a record's content. The
// error is fatal if the registry lacks the requested schema.
func (r *Registry) failedWithoutRecord(what string, err error, remedy string) error {
	failure := r.failed(what, err)
	if errors.Is(failure, codec.ErrUnavailable) {
		return failure
	}
	if answer, ok := errors.AsType[*sr.ResponseError](err); ok {
		return r.refused(r.describeRequest(what), describe(answer), remedy)
	}
	return r.refused(what, failure, remedy)
}

func (r *Registry) describeRequest(what string) string {
	return fmt.Sprintf("schema registry at %s: %s", r.urls(), what)
}
