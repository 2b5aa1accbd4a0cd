package sampling

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"maps"
	"math"
	"reflect"
	"slices"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/weirstream/weir/internal/gotype/jsonfields"
)

const (
	// pieceBytes is about the largest part of a value that is encoded at once.
	pieceBytes = 32 << 10
	// marshalCopies estimates the copies of a value that its marshaler and encoding/json make together.
	marshalCopies = 6
)

// WriteStateJSON writes a value of a state as JSON. It follows encoding/json, except where state can hold
// more: unexported fields are included, and NaN, the infinities, complex numbers, times of any year and all
// map keys become strings. A large value is encoded piece by piece, so it needs only the memory that
// StateJSONMemory returns. The Flush of w returns any error.
func WriteStateJSON(w *bufio.Writer, value any) {
	s := stateWriter{out: w}
	s.encoder = json.NewEncoder(&s.piece)
	s.value(reflect.ValueOf(value), 0)
}

// StateJSONMemory estimates the bytes that WriteStateJSON needs for the largest part that it cannot divide,
// such as a json.RawMessage or a Protobuf message.
func StateJSONMemory(value any) int64 {
	m := meter{limit: math.MaxInt}
	m.add(reflect.ValueOf(value), 0)
	return marshalCopies * int64(m.largestWhole)
}

// encodesItself reports whether a value must be encoded whole.
func encodesItself(t reflect.Type) bool {
	return marshals(t) || t.Implements(reflect.TypeFor[proto.Message]()) || t == reflect.TypeFor[json.Number]()
}

func isByteSlice(t reflect.Type) bool {
	return t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8 && !marshals(t.Elem())
}

// meter estimates the bytes of a value, and stops counting above its limit.
type meter struct {
	bytes, limit int
	// largestWhole is the size of the largest part that encodes itself.
	largestWhole int
	// seen has the pointers that were followed below cycleDepth.
	seen map[uintptr]bool
}

// cycleDepth is the depth from which a meter suspects a cycle.
const cycleDepth = 12

// follows reports whether the meter counts the target of a pointer. A time shares its location.
func (m *meter) follows(pointer reflect.Value, depth int) bool {
	if pointer.Type() == reflect.TypeFor[*time.Location]() || m.seen[pointer.Pointer()] {
		return false
	}
	if depth >= cycleDepth {
		if m.seen == nil {
			m.seen = map[uintptr]bool{}
		}
		m.seen[pointer.Pointer()] = true
	}
	return true
}

func (m *meter) add(v reflect.Value, depth int) {
	const word = 8
	m.bytes += word
	if !v.IsValid() || depth > maxStateDepth || m.bytes > m.limit {
		return
	}
	before := m.bytes
	switch v.Kind() {
	case reflect.String:
		m.bytes += v.Len()
	case reflect.Pointer, reflect.Interface:
		if v.Kind() == reflect.Interface || m.follows(v, depth) {
			m.add(v.Elem(), depth+1)
		}
	case reflect.Slice, reflect.Array:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			m.bytes += v.Len()
			break
		}
		for i := 0; i < v.Len() && m.bytes <= m.limit; i++ {
			m.add(v.Index(i), depth+1)
		}
	case reflect.Map:
		for entry := v.MapRange(); m.bytes <= m.limit && entry.Next(); {
			m.add(entry.Key(), depth+1)
			m.add(entry.Value(), depth+1)
		}
	case reflect.Struct:
		// The internal fields of a Protobuf message lead to descriptors that other goroutines write.
		isMessage := reflect.PointerTo(v.Type()).Implements(reflect.TypeFor[proto.Message]())
		for i := range v.NumField() {
			if !isMessage || v.Type().Field(i).IsExported() {
				m.add(v.Field(i), depth+1)
			}
		}
	}
	if size := m.bytes - before; size > max(m.largestWhole, pieceBytes) && encodesItself(v.Type()) {
		m.largestWhole = size
	}
}

// sizeOf returns the estimated size of a value, or any number above pieceBytes if it is larger.
func sizeOf(v reflect.Value) int {
	m := meter{limit: pieceBytes}
	m.add(v, 0)
	return m.bytes
}

type stateWriter struct {
	out     *bufio.Writer
	piece   bytes.Buffer
	encoder *json.Encoder // of piece
	// failed ends the work when the client has left.
	failed bool
}

func (s *stateWriter) write(b []byte) {
	_, err := s.out.Write(b)
	s.failed = err != nil
}

func (s *stateWriter) text(t string) { s.write([]byte(t)) }

// encode returns the JSON of a string or of a result of jsonOf, which is valid until the next call.
func (s *stateWriter) encode(v any) []byte {
	if raw, ok := v.(json.RawMessage); ok {
		return raw
	}
	s.piece.Reset()
	_ = s.encoder.Encode(v) // Such a value can always be encoded.
	return bytes.TrimSuffix(s.piece.Bytes(), []byte("\n"))
}

// inner writes the JSON of a string or a list without its quotes or brackets.
func (s *stateWriter) inner(v any) {
	b := s.encode(v)
	s.write(b[1 : len(b)-1])
}

func (s *stateWriter) value(v reflect.Value, depth int) {
	switch kind := v.Kind(); {
	case s.failed:
	case depth > maxStateDepth || sizeOf(v) <= pieceBytes || encodesItself(v.Type()):
		s.write(s.encode(jsonOf(v, 0)))
	case kind == reflect.String:
		s.string(v.String())
	case isByteSlice(v.Type()):
		s.text(`"`)
		encoder := base64.NewEncoder(base64.StdEncoding, s.out)
		_, _ = encoder.Write(v.Bytes()) // The writer keeps its error.
		_ = encoder.Close()
		s.text(`"`)
	case kind == reflect.Slice, kind == reflect.Array:
		s.list(v, depth)
	case kind == reflect.Map:
		members := make(map[string]reflect.Value, v.Len())
		for key, value := range v.Seq2() {
			members[memberName(jsonOf(key, 0))] = value
		}
		s.object(members, depth)
	case kind == reflect.Struct:
		s.object(membersOf(v), depth)
	default:
		s.value(v.Elem(), depth+1)
	}
}

func (s *stateWriter) string(text string) {
	s.text(`"`)
	for len(text) > 0 && !s.failed {
		n := min(len(text), pieceBytes)
		for i := n; i < len(text) && i > n-utf8.UTFMax; i-- {
			if utf8.RuneStart(text[i]) {
				n = i
				break
			}
		}
		s.inner(text[:n])
		text = text[n:]
	}
	s.text(`"`)
}

// list encodes runs of small elements together.
func (s *stateWriter) list(v reflect.Value, depth int) {
	s.text("[")
	for from, to := 0, 0; from < v.Len() && !s.failed; from = to {
		if from > 0 {
			s.text(",")
		}
		for size := 0; to < v.Len() && v.Kind() == reflect.Slice; to++ {
			size += sizeOf(v.Index(to))
			if size > pieceBytes {
				break
			}
		}
		if to > from {
			s.inner(jsonOf(v.Slice(from, to), 0))
		} else {
			s.value(v.Index(from), depth+1)
			to++
		}
	}
	s.text("]")
}

func (s *stateWriter) object(members map[string]reflect.Value, depth int) {
	s.text("{")
	for i, name := range slices.Sorted(maps.Keys(members)) {
		if i > 0 {
			s.text(",")
		}
		s.string(name)
		s.text(":")
		s.value(members[name], depth+1)
	}
	s.text("}")
}

// membersOf returns the members of a large struct. encoding/json encodes a copy without the large fields,
// so that its rules for tags and embedding apply.
func membersOf(v reflect.Value) map[string]reflect.Value {
	if !hidesFields(v.Type(), map[reflect.Type]bool{}) {
		small, members := copyOf(v), map[string]reflect.Value{}
		uses := map[string]int{}
		for _, m := range jsonfields.Of(v.Type()) {
			uses[m.Name]++
		}
		detachLarge(small, uses, members, 0)
		var others map[string]json.RawMessage
		if data, err := json.Marshal(small.Addr().Interface()); err == nil && json.Unmarshal(data, &others) == nil {
			for name, raw := range others {
				if _, isLarge := members[name]; !isLarge {
					members[name] = reflect.ValueOf(raw)
				}
			}
			return members
		}
	}
	return allFields(copyOf(v))
}

// detachLarge moves the large fields of a struct and of its embedded structs to members. It leaves a field
// that shares its name with another or has the option string, because only encoding/json knows its outcome.
func detachLarge(v reflect.Value, uses map[string]int, members map[string]reflect.Value, depth int) {
	for f, field := range v.Fields() {
		tag, field := jsonfields.TagOf(f), exposed(field)
		if tag.Excluded || sizeOf(field) <= pieceBytes {
			continue
		}
		if inner := reflect.Indirect(field); f.Anonymous && tag.Name == "" && inner.Kind() == reflect.Struct {
			if field.Kind() == reflect.Pointer {
				inner = copyOf(inner)
				field.Set(inner.Addr())
			}
			if depth < maxStateDepth {
				detachLarge(inner, uses, members, depth+1)
			}
		} else if name := cmp.Or(tag.Name, f.Name); uses[name] == 1 && !tag.Quoted() {
			members[name] = copyOf(field)
			field.SetZero()
		}
	}
}
