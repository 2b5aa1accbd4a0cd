package messagejson

import (
	"bytes"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"sync"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/weirstream/weir/internal/encoding/jsonplan"
	"github.com/weirstream/weir/internal/gotype/jsonfields"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// Opaque writes and reads the opaque messages within the values of one type, except for those with JSON methods. It is
// safe for concurrent use. The nil Opaque changes nothing.
type Opaque struct {
	root  *typeInfo
	types sync.Map // It maps a reflect.Type to its *typeInfo.
}

type typeInfo struct {
	isMessage bool
	// holdsMessage and holdsInterface tell what JSON reaches from the type, including the type itself.
	holdsMessage, holdsInterface bool
	// writesItself and readsItself are true if JSON calls a method of the type.
	writesItself, readsItself bool
	// members and embedded describe a struct. embedded has the index of each message whose members JSON promotes.
	members  []jsonfields.Member
	embedded [][]int
}

// OpaqueIn returns nil if no value of t can hold an opaque message.
func OpaqueIn(t reflect.Type) *Opaque {
	o := new(Opaque)
	o.root = o.info(t)
	if !o.root.holdsMessage && !o.root.holdsInterface {
		return nil
	}
	return o
}

// Declared reports whether the type holds an opaque message outside interfaces.
func (o *Opaque) Declared() bool { return o != nil && o.root.holdsMessage }

func (o *Opaque) info(t reflect.Type) *typeInfo {
	if known, ok := o.types.Load(t); ok {
		return known.(*typeInfo)
	}
	info := &typeInfo{isMessage: typewalk.IsOpaqueMessage(t), writesItself: writesItself(t), readsItself: readsItself(t)}
	info.search(t, map[reflect.Type]bool{})
	if t.Kind() == reflect.Struct {
		info.members = jsonfields.Of(t)
		info.findEmbedded(t, nil, nil)
	}
	o.types.Store(t, info)
	return info
}

func writesItself(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	return p.Implements(reflect.TypeFor[json.Marshaler]()) || p.Implements(reflect.TypeFor[encoding.TextMarshaler]())
}

func readsItself(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	return p.Implements(reflect.TypeFor[json.Unmarshaler]()) || p.Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
}

func (info *typeInfo) search(t reflect.Type, seen map[reflect.Type]bool) {
	if seen[t] || (writesItself(t) && readsItself(t)) {
		return
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Interface:
		info.holdsInterface = true
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		info.search(t.Elem(), seen)
	case reflect.Struct:
		info.holdsMessage = info.holdsMessage || typewalk.IsOpaqueMessage(t)
		for f := range t.Fields() {
			if jsonfields.Reachable(f) {
				info.search(f.Type, seen)
			}
		}
	}
}

// findEmbedded searches the struct t, which is embedded in the structs outer at the path index.
func (info *typeInfo) findEmbedded(t reflect.Type, index []int, outer []reflect.Type) {
	for f := range t.Fields() {
		inner := f.Type
		if inner.Kind() == reflect.Pointer {
			inner = inner.Elem()
		}
		switch {
		case !f.Anonymous || jsonfields.TagOf(f).Name != "":
		case typewalk.IsOpaqueMessage(inner):
			info.embedded = append(info.embedded, slices.Concat(index, f.Index))
		case inner.Kind() == reflect.Struct && !slices.Contains(outer, inner):
			info.findEmbedded(inner, slices.Concat(index, f.Index), append(outer, t))
		}
	}
}

// Complete takes the document that a library has written for v, and returns it with the content of the messages.
func (o *Opaque) Complete(document []byte, v any) ([]byte, error) {
	if o == nil || (!o.Declared() && !showsMessage(document)) {
		return document, nil
	}
	w := writer{Opaque: o}
	out, err := w.write(nil, document, reflect.ValueOf(v))
	if !o.Declared() && !w.found {
		return document, nil
	}
	return out, err
}

// writer is one call of Complete. found is true once it has met a type that holds a message.
type writer struct {
	*Opaque
	found bool
}

// showsMessage spares most values with interfaces the walk. A library writes an opaque message as its bookkeeping
// fields, or as an empty object if it has none.
func showsMessage(document []byte) bool {
	return bytes.Contains(document, []byte(`"XXX_`)) || bytes.Contains(document, []byte(`{}`))
}

// write appends the corrected form of text, which is the JSON of v.
func (w *writer) write(dst, text []byte, v reflect.Value) ([]byte, error) {
	if !v.IsValid() || !v.CanInterface() || (text[0] != '{' && text[0] != '[') {
		return append(dst, text...), nil
	}
	info := w.info(v.Type())
	w.found = w.found || info.holdsMessage
	switch {
	case info.writesItself, !info.holdsMessage && !(info.holdsInterface && showsMessage(text)):
		return append(dst, text...), nil
	case info.isMessage:
		return appendMessage(dst, v)
	case v.Kind() == reflect.Pointer, v.Kind() == reflect.Interface:
		return w.write(dst, text, v.Elem())
	}
	dst = append(dst, text[0])
	err := info.eachPart(text, v, func(p part) (err error) {
		dst, err = w.write(beginPart(dst, p.name), p.text, p.value)
		return err
	})
	if err == nil {
		dst, err = info.appendEmbedded(dst, v)
	}
	return append(dst, text[len(text)-1]), err
}

// beginPart appends what precedes a member of an object, or an element of an array if name is nil.
func beginPart(dst, name []byte) []byte {
	if last := dst[len(dst)-1]; last != '{' && last != '[' {
		dst = append(dst, ',')
	}
	if name != nil {
		dst = append(jsonplan.AppendString(dst, string(name)), ':')
	}
	return dst
}

func appendMessage(dst []byte, v reflect.Value) ([]byte, error) {
	return Append(dst, addressable(v).Addr().Interface().(proto.Message), protojson.MarshalOptions{AllowPartial: true})
}

// appendEmbedded appends the members of the messages that the struct v embeds, unless a field shadows them.
func (info *typeInfo) appendEmbedded(dst []byte, v reflect.Value) ([]byte, error) {
	for _, index := range info.embedded {
		field, _ := v.FieldByIndexErr(index) // A field behind a nil pointer is absent.
		message := reflect.Indirect(field)
		if !message.IsValid() {
			continue
		}
		text, err := appendMessage(nil, message)
		if err != nil {
			return dst, err
		}
		dst = info.appendUnshadowed(dst, text)
	}
	return dst, nil
}

// appendUnshadowed appends those members of an object that are not fields of the struct.
func (info *typeInfo) appendUnshadowed(dst, object []byte) []byte {
	jsonplan.Members(object, 0, func(name []byte, at int) int {
		end := jsonplan.Skip(object, at)
		if end > 0 && !slices.ContainsFunc(info.members, func(m jsonfields.Member) bool { return m.Name == string(name) }) {
			dst = append(beginPart(dst, name), object[at:end]...)
		}
		return end
	})
	return dst
}

// Fill takes a pointer into which a library has decoded the document, and sets the content of the messages. Like that
// library, it ignores unknown members.
func (o *Opaque) Fill(document []byte, pointer any) error {
	if !o.Declared() {
		return nil
	}
	return o.read(bytes.TrimSpace(document), reflect.ValueOf(pointer))
}

func (o *Opaque) read(text []byte, v reflect.Value) error {
	if !v.IsValid() || !v.CanInterface() || string(text) == "null" {
		return nil
	}
	info := o.info(v.Type())
	switch {
	case info.readsItself, !info.holdsMessage:
		return nil
	case info.isMessage:
		options := protojson.UnmarshalOptions{AllowPartial: true, DiscardUnknown: true}
		return options.Unmarshal(text, v.Addr().Interface().(proto.Message))
	case v.Kind() == reflect.Pointer:
		return o.read(text, v.Elem())
	}
	for _, index := range info.embedded {
		promoted := info.appendUnshadowed([]byte{'{'}, text)
		if len(promoted) == 1 {
			break // A pointer to the message stays nil.
		}
		if err := o.read(append(promoted, '}'), allocated(v, index)); err != nil {
			return err
		}
	}
	return info.eachPart(text, v, func(p part) error {
		if !p.key.IsValid() {
			return o.read(p.text, p.value)
		}
		entry := addressable(p.value)
		err := o.read(p.text, entry)
		v.SetMapIndex(p.key, entry)
		return err
	})
}

// allocated returns an embedded struct, and allocates the pointers on the way to it. The result is zero if such a
// pointer is nil and unexported.
func allocated(v reflect.Value, index []int) reflect.Value {
	for i := 0; i < len(index) && v.IsValid(); i++ {
		v = v.Field(index[i])
		if v.Kind() == reflect.Pointer && v.IsNil() && v.CanSet() {
			v.Set(reflect.New(v.Type().Elem()))
		}
		v = reflect.Indirect(v)
	}
	return v
}

// addressable returns v or a copy of it.
func addressable(v reflect.Value) reflect.Value {
	if v.CanAddr() {
		return v
	}
	own := reflect.New(v.Type()).Elem()
	own.Set(v)
	return own
}

// part is a member of an object or an element of an array.
type part struct {
	name, text []byte
	// value is zero if the Go value lacks the part. key is zero unless the part is an entry of a map.
	value, key reflect.Value
}

// eachPart calls visit for the parts of text, which is the JSON of the struct, map or list v. It leaves out the
// bookkeeping fields of embedded messages.
func (info *typeInfo) eachPart(text []byte, v reflect.Value, visit func(part) error) (err error) {
	step := func(p part, at int) int {
		end := jsonplan.Skip(text, at)
		if end > 0 && err == nil {
			p.text = text[at:end]
			err = visit(p)
		}
		return end
	}
	var end int
	switch v.Kind() {
	case reflect.Struct:
		end = jsonplan.Members(text, 0, func(name []byte, at int) int {
			p := part{name: name}
			if m, ok := jsonfields.Find(info.members, string(name)); ok {
				if typewalk.IsOpaqueMessage(m.Owner) {
					return jsonplan.Skip(text, at)
				}
				p.value, _ = v.FieldByIndexErr(m.Field.Index)
			}
			return step(p, at)
		})
	case reflect.Map:
		entries := map[string]part{}
		for key, value := range v.Seq2() {
			entries[keyText(key)] = part{key: key, value: value}
		}
		end = jsonplan.Members(text, 0, func(name []byte, at int) int {
			p, ok := entries[string(name)]
			if !ok && info.holdsMessage {
				err = fmt.Errorf("a key of %v is not spelled as its type writes it; use plain strings as keys", v.Type())
			}
			p.name = name
			return step(p, at)
		})
	default:
		next := 0
		end = jsonplan.Elements(text, 0, func(at int) int {
			var p part
			if next < v.Len() {
				p.value = v.Index(next)
			}
			next++
			return step(p, at)
		})
	}
	if end == 0 {
		return errors.New("the JSON is invalid")
	}
	return err
}

// keyText returns the name that encoding/json gives the key of a map.
func keyText(key reflect.Value) string {
	marshaler, isText := key.Interface().(encoding.TextMarshaler)
	switch {
	case key.Kind() == reflect.String:
		return string([]rune(key.String())) // The conversion replaces invalid bytes as JSON does.
	case key.Kind() == reflect.Pointer && key.IsNil():
	case isText:
		text, _ := marshaler.MarshalText() // The library reports the error.
		return string(text)
	case key.CanInt():
		return strconv.FormatInt(key.Int(), 10)
	case key.CanUint():
		return strconv.FormatUint(key.Uint(), 10)
	}
	return ""
}
