package registry

import (
	"context"
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/connector/kafka/registry/internal/payload"
)

// header returns the magic byte and the id of the schema that is written.
func (f *framing[T]) header(by caller) ([]byte, error) {
	if p := f.prefix.Load(); p != nil {
		return *p, nil
	}
	if err := f.lock(by); err != nil {
		return nil, err
	}
	defer f.unlock()
	if p := f.prefix.Load(); p != nil {
		return *p, nil
	}
	var id int
	versions := map[string]int{} // Kept across tries.
	err := f.registry.call(by, "getting a schema's id from the schema registry", func(ctx context.Context) error {
		s, err := f.withReferences(ctx, f.writer, versions)
		if err == nil {
			id, err = f.schemaID(ctx, f.config.subject, s)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	p := binary.BigEndian.AppendUint32([]byte{0}, uint32(id))
	f.prefix.Store(&p)
	return p, nil
}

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
		return found, f.registry.failedWithoutRecord(what, err, "register the schema, or leave out registry.LookUp")
	}
	// The schema has just been registered, and a replica may lag.
	return found, unavailable{f.registry.failed(what, err)}
}
