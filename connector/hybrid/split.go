package hybrid

import (
	"cmp"
	"fmt"
	"log/slog"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/internal/base/change"
	"github.com/weirstream/weir/internal/encoding/readback"
)

// Split is a split of one of the sources.
type Split struct {
	// Member is the zero-based index of the source, and ID is the split's id within that source.
	Member int
	ID     string
	// Data is the encoded split of that source, and Format is the format id of its codec.
	Format string
	Data   []byte
	// Schema is the Avro schema of Data. It is empty for other formats.
	Schema string `json:",omitempty"`
	// Began is the start position of the source, if the source was created at a switch.
	Began []byte `json:",omitempty"`

	where string
}

// Position returns the read position in human-readable form. It is set only on a decoded split.
func (s Split) Position() string { return s.where }

// SplitID returns ID prefixed with the source's number, counted from 1, so that it is unique across
// the chain.
func (s Split) SplitID() string { return fullID(s.Member, s.ID) }

func fullID(member int, id string) string { return fmt.Sprintf("%d/%s", member+1, id) }

// Enumeration is the enumerator's state.
type Enumeration struct {
	// Member is the index of the current source. Positions holds the start positions of all sources
	// up to and including it.
	Member    int
	Positions [][]byte
	// Parallelism is the number of readers at the time of the snapshot.
	Parallelism int
	// State is the state of the current source's enumerator.
	State *State
	// Late holds the splits that are waiting for their reader to register.
	Late []Split
}

// State is the encoded state of a source's own enumerator.
type State struct {
	// Format is the id of the format of Data.
	Format string
	Data   []byte
	// Schema is the Avro schema of Data, and SplitSchema is the Avro schema of the source's splits.
	// They are empty for other formats.
	Schema      string `json:",omitempty"`
	SplitSchema string `json:",omitempty"`
}

// renamedCodec is a codec with a different format id.
type renamedCodec[T any] struct {
	codec.Codec[T]
	id string
}

func (n renamedCodec[T]) Format() codec.Format { return codec.Format{ID: n.id, Version: 1} }

// describingCodec is the split codec. It adds a human-readable position to each split that it
// decodes.
type describingCodec[T any] struct {
	renamedCodec[Split]
	source *Source[T]
}

func (d describingCodec[T]) Decode(src []byte) (Split, error) {
	s, err := d.renamedCodec.Decode(src)
	if err == nil && s.Member >= 0 && s.Member < len(d.source.members) {
		s.where = d.source.members[s.Member].describe(s)
	}
	return s, err
}

// position returns the read position of a member's split in human-readable form.
func position[S connector.Split](c codec.Codec[S], s Split) string {
	own, err := decode(c, []Split{s})
	if err != nil {
		return err.Error()
	}
	if p, ok := any(own[0]).(interface{ Position() string }); ok {
		return p.Position()
	}
	return fmt.Sprintf("%+v", own[0])
}

// encode wraps the splits of a member that started at position began.
func encode[S interface{ SplitID() string }](member int, began []byte, c codec.Codec[S], splits []S) ([]Split, error) {
	all := make([]Split, len(splits))
	for i, s := range splits {
		data, err := c.Append(nil, s)
		if err != nil {
			return nil, fmt.Errorf("split %q: %w", s.SplitID(), err)
		}
		all[i] = Split{Member: member, ID: s.SplitID(), Format: c.Format().ID, Data: data, Schema: avroSchema(c.Format()), Began: began}
	}
	return all, nil
}

func decode[S any](c codec.Codec[S], splits []Split) ([]S, error) {
	all := make([]S, len(splits))
	for i, s := range splits {
		if now := c.Format().ID; now != s.Format {
			return nil, fmt.Errorf("split %s is stored in format %s, but the source uses %s; do not reorder the sources of a chain", s.SplitID(), s.Format, now)
		}
		var err error
		if all[i], err = decodeStored(c, s.Schema, s.Data); err != nil {
			return nil, fmt.Errorf("split %s: %w", s.SplitID(), err)
		}
	}
	return all, nil
}

// avroSchema returns the schema to store beside a value. Only Avro needs it, because its bytes have
// no field names. Other codecs are responsible for their own older versions.
func avroSchema(f codec.Format) string {
	if f.ID != "avro" {
		return ""
	}
	return f.Schema
}

// decodeStored decodes a value that was stored with a result of avroSchema.
func decodeStored[V any](c codec.Codec[V], schema string, data []byte) (v V, err error) {
	if schema != "" {
		stored := c.Format()
		stored.Schema = schema
		if c, err = codec.Resolve(c, stored); err != nil {
			return v, connector.Fatal(fmt.Errorf("%w; give the source a codec from codec.Migrate, or restore with the old type", err))
		}
		if err := change.RefuseRenames(c); err != nil {
			return v, connector.Fatal(err)
		}
	}
	return readback.Decode(c, data)
}

// warnOfLoss logs the fields that decodeStored drops from the values of a schema.
func warnOfLoss[V any](log *slog.Logger, c codec.Codec[V], schema string) {
	stored := c.Format()
	stored.Schema = cmp.Or(schema, stored.Schema)
	old, _ := codec.Resolve(c, stored) // decodeStored reports the error.
	change.LogWarnings(log, old)
}
