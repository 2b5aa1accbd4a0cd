package codec

import (
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/encoding/avrotype"
)

// shape is the result of inspect.
type shape struct {
	// needsJSON describes the first part of the type for which no Avro schema can be inferred, or
	// is "".
	needsJSON string
	// tagged and untagged are the paths of a time field with, and of a time field without, an Avro
	// logical type in its tag.
	tagged, untagged string
	// avroOnlyTag describes a field whose avro tag has an alias or a default, or is "". JSON would
	// ignore such a tag.
	avroOnlyTag string

	seen  map[reflect.Type]bool
	names map[string]reflect.Type
}

var (
	timeType     = reflect.TypeFor[time.Time]()
	durationType = reflect.TypeFor[time.Duration]()
)

// inspect walks a type. The error names the part that no general-purpose codec can store.
func inspect(t reflect.Type) (*shape, error) {
	s := &shape{seen: map[reflect.Type]bool{}, names: map[string]reflect.Type{}}
	err := s.walk(t, t.String(), "")
	return s, err
}

const unexportedField = `the field is not exported and would be lost (tag it avro:"-" to omit it deliberately)`

func unstorableError(path, why string) error {
	return fmt.Errorf("no default codec for %s: %s; give it a codec of its own", path, why)
}

func (s *shape) json(path, why string) {
	if s.needsJSON == "" {
		s.needsJSON = path + " is " + why
	}
}

func (s *shape) walk(t reflect.Type, path, tag string) error {
	if t == timeType || t == durationType {
		s.time(path, tag)
		return nil
	}
	if isTextual(t) {
		return nil
	}
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array:
		if s.repeated(t) {
			return nil
		}
		if t.Kind() != reflect.Pointer && t.Elem().Kind() == reflect.Uint8 && isTextual(t.Elem()) {
			s.json(path, "a list of one-byte values with text marshalers") // Avro would store it as bytes
		}
		return s.walk(t.Elem(), path, tag)
	case reflect.Map:
		return s.walkMap(t, path)
	case reflect.Struct:
		return s.walkStruct(t, path)
	case reflect.Interface, reflect.Chan, reflect.Func, reflect.UnsafePointer,
		reflect.Complex64, reflect.Complex128, reflect.Uintptr:
		return unstorableError(path, "a value of type "+t.String()+" cannot be stored")
	}
	return nil
}

// time records a time field. Avro's default encoding would truncate it to milliseconds.
func (s *shape) time(path, tag string) {
	if _, options, _ := strings.Cut(tag, ","); strings.Contains(options, "time") || strings.Contains(options, "date") {
		s.tagged = path
	} else {
		s.untagged = path
	}
}

// repeated marks t as seen and reports whether it was seen before, which ends the walk of recursive
// types.
func (s *shape) repeated(t reflect.Type) bool {
	seen := s.seen[t]
	s.seen[t] = true
	return seen
}

func (s *shape) walkMap(t reflect.Type, path string) error {
	if s.repeated(t) {
		return nil
	}
	switch kind := t.Key().Kind(); {
	case kind == reflect.String:
	case reflect.Int <= kind && kind <= reflect.Uint64, isTextual(t.Key()):
		s.json(path, "a map whose keys are not strings")
	default:
		return unstorableError(path, "a map with keys of type "+t.Key().String()+" cannot be stored")
	}
	return s.walk(t.Elem(), path+"[]", "")
}

func (s *shape) walkStruct(t reflect.Type, path string) error {
	if s.repeated(t) {
		return nil
	}
	if err := refuseMessage(t, path); err != nil {
		return err
	}
	// Avro identifies records by name.
	if other, ok := s.names[t.Name()]; ok && other != t {
		s.json(path, "one of two types with the name "+t.Name())
	}
	s.names[t.Name()] = t
	if len(s.names) > 1 && recordName(t.Name()) != t.Name() {
		s.json(path, "a struct whose name is not a valid Avro name")
	}
	for i := range t.NumField() {
		f := t.Field(i)
		at := path + "." + f.Name
		tag := f.Tag.Get("avro")
		if _, options, _ := strings.Cut(tag, ","); strings.Contains(options, "alias=") || strings.Contains(options, "default=") {
			s.avroOnlyTag = fmt.Sprintf("%s has the tag avro:%q", at, tag)
		}
		if tag == "-" {
			continue
		}
		if !f.IsExported() {
			return unstorableError(at, unexportedField)
		}
		if err := s.walk(f.Type, at, tag); err != nil {
			return err
		}
	}
	return nil
}

// recordName turns a type name such as "Pair[int,string]" into a valid Avro record name.
func recordName(name string) string {
	name = avrotype.SanitizeName(name)
	if name == "" || '0' <= name[0] && name[0] <= '9' {
		return "_" + name
	}
	return name
}
