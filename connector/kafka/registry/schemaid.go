package registry

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"strconv"

	"github.com/twmb/franz-go/pkg/sr"
)

// The sizes of the magic byte 0 with a number, and of the magic byte 1 with a GUID.
const (
	headerSize     = 5
	guidHeaderSize = 17
)

// schemaID identifies a schema by its number or by its GUID.
type schemaID struct {
	number uint32
	guid   [16]byte
	isGUID bool
}

// parseSchemaID returns the id at the start of a record, and its size.
func parseSchemaID(src []byte) (id schemaID, size int, err error) {
	switch {
	case len(src) >= headerSize && src[0] == 0:
		return schemaID{number: binary.BigEndian.Uint32(src[1:])}, headerSize, nil
	case len(src) >= guidHeaderSize && src[0] == 1:
		return schemaID{guid: [16]byte(src[1:]), isGUID: true}, guidHeaderSize, nil
	}
	return id, 0, fmt.Errorf("not in the schema registry wire format: the record or its schema id header begins with %x, not with 0 and a four-byte schema id or with 1 and a GUID", src[:min(len(src), headerSize)])
}

func (id schemaID) String() string {
	if g := id.guid; id.isGUID {
		return fmt.Sprintf("%x-%x-%x-%x-%x", g[:4], g[4:6], g[6:8], g[8:10], g[10:])
	}
	return strconv.FormatUint(uint64(id.number), 10)
}

// LogValue implements slog.LogValuer.
func (id schemaID) LogValue() slog.Value {
	if id.isGUID {
		return slog.StringValue(id.String())
	}
	return slog.AnyValue(id.number)
}

// errNoGUIDs makes a record undecodable, because any foreign record may begin with the byte 1.
var errNoGUIDs = errors.New("the registry does not support schema GUIDs")

func (r *Registry) schemaByID(ctx context.Context, id schemaID) (sr.Schema, error) {
	if !id.isGUID {
		return r.client.SchemaByID(ctx, int(id.number))
	}
	s, err := r.client.SchemaByGUID(ctx, id.String())
	if answer, ok := errors.AsType[*sr.ResponseError](err); ok && isNotFound(err) && !sr.IsNotFoundError(answer.ErrorCode) {
		// A wrong URL gives the same answer, and must not cause records to be skipped.
		if _, err = r.client.SchemaByID(ctx, 1); err == nil || errors.As(err, &answer) && sr.IsNotFoundError(answer.ErrorCode) {
			err = errNoGUIDs
		}
	}
	return s.Schema, err
}
