package registry

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/internal/avroread"
	"github.com/weirstream/weir/connector/internal/badrecord"
	"github.com/weirstream/weir/connector/kafka/registry/internal/payload"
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

// decodeAfterHeader is for a record on which decode has failed with the error first. Package kafka puts the
// schema id of a header before the data. A program that copies headers leaves such a header on data that has
// its own id, so the function calls decode for that data. It returns nil if decode succeeds.
//
// A record that isValid under its first id has no second one, even if the codec cannot read it or skips its type.
// Avro writes false, 0 and the first branch of a union as the byte 0, so valid data often looks like an id. Each such
// record would cost a request, and could be read as another event.
//
// A header of Protobuf has message indexes after the id. isProtobuf selects whether that is tried first.
func decodeAfterHeader(
	src []byte, isProtobuf bool, first error, isValid func(src []byte) bool, decode func(src []byte) error,
) error {
	_, size, err := parseSchemaID(src)
	if err != nil || errors.Is(first, codec.ErrUnavailable) {
		return first
	}
	candidates := [][]byte{src[size:], afterIndexes(src[size:])}
	if isProtobuf {
		slices.Reverse(candidates)
	}
	result := first
	for _, data := range candidates {
		id, _, err := parseSchemaID(data)
		numberInRange := id.number != 0 && id.number <= math.MaxInt32
		isPlausible := id.isGUID || numberInRange
		if err != nil || !isPlausible {
			continue
		}
		if isValid(src) {
			return first
		}
		switch err := decode(data); {
		case err == nil:
			return nil
		case errors.Is(err, connector.ErrFatal): // The bytes may be no id, so they must not end the job.
		case errors.Is(err, codec.ErrUnavailable), errors.Is(err, badrecord.ErrSkippedType) && isValid(data):
			return err
		default:
			result = fmt.Errorf("%w; if the record has a schema id header, its data may have the schema id %v, but: %s", first, id, err.Error())
		}
	}
	return result
}

// validatorOf returns the function that reports whether data is in the encoding of a schema, whatever the Go type is.
// It returns nil if the schema cannot be parsed.
func validatorOf(s sr.Schema, imports payload.Imports) func(data []byte) bool {
	switch s.Type {
	case sr.TypeJSON:
		return json.Valid
	case sr.TypeProtobuf:
		return beginsAsMessage
	}
	parsed, err := avroread.Parse(append(imports.Texts(), s.Schema)...)
	if err != nil {
		return nil
	}
	return parsed.Validator()
}

// minFieldTag is the tag of the Protobuf field 1. There is no field 0, so no message begins as a schema id does.
const minFieldTag = 1 << 3

// beginsAsMessage reports whether data has message indexes, and after them nothing or a field.
func beginsAsMessage(data []byte) bool {
	message := afterIndexes(data)
	return message != nil && (len(message) == 0 || message[0] >= minFieldTag)
}

// afterIndexes returns the bytes after the message indexes of Protobuf, or nil if src begins otherwise.
func afterIndexes(src []byte) []byte {
	count, size := binary.Varint(src)
	for ; size > 0 && count > 0; count-- {
		src = src[size:]
		_, size = binary.Varint(src)
	}
	if size <= 0 || count < 0 {
		return nil
	}
	return src[size:]
}

func (id schemaID) String() string {
	g := id.guid
	if id.isGUID {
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
		_, err = r.client.SchemaByID(ctx, 1)
		registryLacksID := errors.As(err, &answer) && sr.IsNotFoundError(answer.ErrorCode)
		if err == nil || registryLacksID {
			err = errNoGUIDs
		}
	}
	return s.Schema, err
}
