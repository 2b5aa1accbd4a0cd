package registry

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/connector/kafka/registry/internal/payload"
)

// payloadEncoder encodes the payloads of the schema that is written.
type payloadEncoder[T any] struct {
	id     int
	encode func(dst []byte, v T) ([]byte, error)
}

// loadEncoder returns the encoder. It sends requests only until it has succeeded once.
func (f *framing[T]) loadEncoder(by caller) (*payloadEncoder[T], error) {
	if e := f.encoder.Load(); e != nil {
		return e, nil
	}
	if err := f.lock(by); err != nil {
		return nil, err
	}
	defer f.unlock()
	if e := f.encoder.Load(); e != nil {
		return e, nil
	}
	var e payloadEncoder[T]
	versions := map[string]int{} // Kept across tries.
	err := f.registry.call(by, "getting a schema's id from the schema registry", func(ctx context.Context) (err error) {
		if f.config.selectsSchema() {
			e, err = f.selectedEncoder(ctx)
		} else {
			e, err = f.ownEncoder(ctx, versions)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	f.encoder.Store(&e)
	return &e, nil
}

// selectedEncoder returns the encoder for the schema of UseLatest or UseID.
func (f *framing[T]) selectedEncoder(ctx context.Context) (e payloadEncoder[T], err error) {
	s, err := f.registry.selectedSchema(ctx, f.config, f.encoding.Type)
	if err != nil {
		return e, err
	}
	imports, err := f.importedSchemas(ctx, s.Schema)
	if err != nil {
		return e, err
	}
	encode, err := f.encoding.Encoder(s.Schema.Schema, imports)
	if err != nil {
		return e, f.registry.cannotWrite(s.ID, err)
	}
	return payloadEncoder[T]{s.ID, encode}, nil
}

// ownEncoder registers or looks up the codec's own schema.
func (f *framing[T]) ownEncoder(ctx context.Context, versions map[string]int) (e payloadEncoder[T], err error) {
	e.encode = f.encoding.Append
	s, err := f.withReferences(ctx, f.writer, versions)
	if err == nil {
		e.id, err = f.schemaID(ctx, f.config.subject, s)
		if f.config.lookup && isNotFound(err) && f.writer.Alternative != "" {
			s.Schema = f.writer.Alternative
			e.id, err = f.schemaID(ctx, f.config.subject, s)
		}
	}
	if f.config.lookup && isNotFound(err) && f.encoding.ExactEncoder != nil {
		return f.searchVersions(ctx, err)
	}
	return e, err
}

func isNotFound(err error) bool {
	answer, ok := errors.AsType[*sr.ResponseError](err)
	return ok && answer.StatusCode == http.StatusNotFound
}

// searchVersions returns the encoder for the newest version of the subject that declares exactly
// the codec's type. A registry compares texts, so it misses a schema with another spelling or with
// imports under other subjects. notFound is the error of that look-up.
func (f *framing[T]) searchVersions(ctx context.Context, notFound error) (e payloadEncoder[T], err error) {
	r, subject := f.registry, f.config.subject
	what := "search the versions of subject " + subject
	versions, err := r.client.SubjectVersions(ctx, subject)
	if err != nil {
		return e, r.failedWithoutRecord(what, err, lookUpRemedy)
	}
	slices.Sort(versions)
	for i, version := range slices.Backward(versions) {
		s, err := r.client.SchemaByVersion(ctx, subject, version)
		if err != nil {
			return e, r.failedWithoutRecord(what, err, lookUpRemedy)
		}
		if s.Type != f.encoding.Type {
			continue
		}
		imports, err := f.importedSchemas(ctx, s.Schema)
		if err != nil {
			return e, err
		}
		encode, err := f.encoding.ExactEncoder(s.Schema.Schema, imports)
		if err == nil {
			return payloadEncoder[T]{s.ID, encode}, nil
		}
		if i == len(versions)-1 {
			notFound = r.refused(r.describeRequest(what), fmt.Errorf("no version matches; in version %d, %w", version, err), lookUpRemedy)
		}
	}
	return e, notFound
}

const lookUpRemedy = "register the schema, or leave out registry.LookUp"

// withReferences registers or looks up the imports of a schema, and returns the schema
// with references to them. versions has the imports that are done.
func (f *framing[T]) withReferences(ctx context.Context, s *payload.Schema, versions map[string]int) (sr.Schema, error) {
	out := sr.Schema{Schema: s.Text, Type: f.encoding.Type}
	for _, imported := range s.Imports {
		if _, done := versions[imported.Name]; !done {
			version, err := f.importVersion(ctx, imported, versions)
			if err != nil {
				return out, err
			}
			versions[imported.Name] = version
		}
		out.References = append(out.References, sr.SchemaReference{Name: imported.Name, Subject: imported.Name, Version: versions[imported.Name]})
	}
	return out, nil
}

func (f *framing[T]) importVersion(ctx context.Context, imported *payload.Schema, versions map[string]int) (int, error) {
	s, err := f.withReferences(ctx, imported, versions)
	if err != nil {
		return 0, err
	}
	if !f.config.lookup {
		if _, err := f.schemaID(ctx, imported.Name, s); err != nil {
			return 0, err
		}
	}
	found, err := f.lookUp(ctx, imported.Name, s) // Registering returns no version.
	return found.Version, err
}

// schemaID registers a schema, or looks it up.
func (f *framing[T]) schemaID(ctx context.Context, subject string, s sr.Schema) (int, error) {
	if f.config.lookup {
		found, err := f.lookUp(ctx, subject, s)
		return found.ID, err
	}
	id, err := f.registry.client.RegisterSchema(ctx, subject, s, -1, -1)
	if err != nil {
		return 0, f.registry.failedWithoutRecord("register the schema for subject "+subject, err, "check sr.URLs")
	}
	return id, nil
}

func (f *framing[T]) lookUp(ctx context.Context, subject string, s sr.Schema) (sr.SubjectSchema, error) {
	found, err := f.registry.client.LookupSchema(ctx, subject, s)
	what := "look up the schema in subject " + subject
	switch {
	case err == nil:
		return found, nil
	case f.config.lookup:
		return found, f.registry.failedWithoutRecord(what, err, lookUpRemedy)
	}
	// The schema has just been registered, and a replica may lag.
	return found, unavailable{f.registry.failed(what, err)}
}
