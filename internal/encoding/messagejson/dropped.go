package messagejson

import (
	"bytes"
	"cmp"
	"encoding/json"
	"log/slog"
	"reflect"
	"sync"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/encoding/jsonplan"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// maxUnknownNames bounds the memory and the warnings for a message whose own methods write data as names.
const maxUnknownNames = 100

// HasNamedFields reports whether t is a message whose JSON depends on names that the program can change. That is not
// so for well-known types such as structpb.Struct.
func HasNamedFields(t reflect.Type) bool {
	m := typewalk.MessageOf(t)
	return m != nil && !isWellKnown(m.Descriptor)
}

func isWellKnown(m protoreflect.MessageDescriptor) bool {
	return m.ParentFile().Package() == "google.protobuf"
}

// DroppedMembers warns of the members of stored JSON that the UnmarshalJSON of a message ignores, as it does after a
// field was renamed. A snapshot does not list these members, so only the values show them. It is safe for concurrent
// use.
type DroppedMembers struct {
	message protoreflect.MessageDescriptor

	mu      sync.Mutex
	unknown map[string]bool
}

// DroppedMembersOf returns nil unless HasNamedFields is true for t.
func DroppedMembersOf(t reflect.Type) *DroppedMembers {
	if !HasNamedFields(t) {
		return nil
	}
	return &DroppedMembers{message: typewalk.MessageOf(t).Descriptor, unknown: map[string]bool{}}
}

// Check takes stored JSON and the message that was decoded from it, and warns once of each dropped member. The codecs
// of state have no context, so the warning goes to the default logger.
func (d *DroppedMembers) Check(stored []byte, decoded any) {
	visitUnknown(d.message, stored, 0, func(owner protoreflect.MessageDescriptor, name string) {
		if !d.isNew(string(owner.FullName()) + "." + name) {
			return
		}
		// The methods of the message may use other names than Protobuf does.
		again, _ := json.Marshal(decoded)
		if !bytes.Contains(again, append(jsonplan.AppendString(nil, name), ':')) {
			slog.Warn("a member of stored JSON is dropped, because the Protobuf message has no such field; "+
				"if the field was renamed, restore an earlier snapshot with the old name as its json_name",
				"type", owner.FullName(), "member", printable.Excerpt(name))
		}
	})
}

func (d *DroppedMembers) isNew(name string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.unknown[name] || len(d.unknown) == maxUnknownNames {
		return false
	}
	d.unknown[name] = true
	return true
}

type memberVisitor func(owner protoreflect.MessageDescriptor, name string)

// visitUnknown calls visit for each member, at any depth, that is not a field. The JSON at position i is that of the
// message m, of a list of them, or of a scalar if m is nil. The result is the end of that JSON, or 0 if it is invalid.
func visitUnknown(m protoreflect.MessageDescriptor, src []byte, i int, visit memberVisitor) int {
	switch {
	case m == nil || isWellKnown(m):
	case src[i] == '[':
		return jsonplan.Elements(src, i, func(at int) int { return visitUnknown(m, src, at, visit) })
	case src[i] == '{':
		return jsonplan.Members(src, i, func(name []byte, at int) int {
			field := cmp.Or(m.Fields().ByJSONName(string(name)), m.Fields().ByTextName(string(name)))
			if m.IsMapEntry() {
				field = m.Fields().ByName("value")
			}
			if field == nil {
				visit(m, string(name))
				return jsonplan.Skip(src, at)
			}
			return visitUnknown(field.Message(), src, at, visit)
		})
	}
	return jsonplan.Skip(src, i)
}
