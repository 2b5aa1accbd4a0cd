package misuse

import (
	"bytes"
	"fmt"
	"reflect"
	"strings"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/encoding/readback"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// The checks run at a barrier, so their work is bounded. A codec drops a field from all values alike: of 10,000 splits,
// a few are enough, and an enumerator's state was checked while it was still small.
const (
	maxSplits = 8
	maxBytes  = 16 << 10
	// maxDepth ends the walk of a value with a cycle. The field Shards[0].Cursor.offset has the depth 4.
	maxDepth = 8
)

// DroppedPosition checks that c stores the fields of a reader's splits. The checkpoint's id selects the splits, so
// that each has its turn.
func DroppedPosition[S any](c codec.Codec[S], splits []S, encoded func(i int) []byte, checkpoint int64) string {
	for n := range min(len(splits), maxSplits) {
		i := int((uint64(checkpoint)*maxSplits + uint64(n)) % uint64(len(splits)))
		if field := droppedBy(c, splits[i], encoded(i)); field != "" {
			return describeDropped("SplitCodec", field)
		}
	}
	return ""
}

// DroppedEnumeration checks that c stores the fields of an enumerator's state.
func DroppedEnumeration[E any](c codec.Codec[E], state E, encoded []byte) string {
	if field := droppedBy(c, state, encoded); field != "" {
		return describeDropped("EnumeratorCodec", field)
	}
	return ""
}

func describeDropped(method, field string) string {
	return fmt.Sprintf("the source's %s does not store the field %s, so a restore resets it, "+
		"which can repeat or lose records. Export the field or use a codec that stores it; "+
		"if a restore does not need the field, tag it `json:\"-\"` or leave it zero in the result of Snapshot",
		method, field)
}

// droppedBy returns a field that is set in value and is zero after decoding. It trusts the formats of Weir's own
// connectors, which leave out caches on purpose.
func droppedBy[T any](c codec.Codec[T], value T, encoded []byte) string {
	// A job that is never restored may have a Decode that fails or panics, and this check must not end that job.
	defer func() { _ = recover() }()
	if len(encoded) > maxBytes || strings.HasPrefix(c.Format().ID, "weir.") {
		return ""
	}
	decoded, err := readback.Decode(c, bytes.Clone(encoded))
	if err != nil {
		return ""
	}
	if path, dropped := findDropped(reflect.ValueOf(&value).Elem(), reflect.ValueOf(&decoded).Elem(), 0); dropped {
		return reflect.TypeFor[T]().String() + path
	}
	return ""
}

// findDropped returns the path, such as ".Cursor.offset", of a part that is set in before and zero in after. It ignores
// other differences, because a codec may normalize a value, and kinds that hold no position, such as functions.
func findDropped(before, after reflect.Value, depth int) (path string, dropped bool) {
	switch t := before.Type(); {
	case depth > maxDepth || t.PkgPath() == "sync":
		return "", false
	case typewalk.IsTime(t):
		return "", !before.IsZero() && after.IsZero()
	}
	switch before.Kind() {
	case reflect.Func, reflect.Chan, reflect.Interface, reflect.UnsafePointer:
		return "", false
	case reflect.Struct:
		return findDroppedField(before, after, depth)
	case reflect.Map:
		return findDroppedEntry(before, after, depth)
	case reflect.Slice:
		if before.Len() == 0 || after.Len() == 0 {
			return "", before.Len() > 0
		}
		path, dropped = findDropped(before.Index(0), after.Index(0), depth+1)
		return "[0]" + path, dropped && path != ""
	case reflect.Pointer:
		if !before.IsNil() && !after.IsNil() {
			return findDropped(before.Elem(), after.Elem(), depth+1)
		}
	}
	return "", !before.IsZero() && after.IsZero()
}

// findDroppedEntry compares any one entry of two maps, because a codec treats all entries alike.
func findDroppedEntry(before, after reflect.Value, depth int) (path string, dropped bool) {
	entry := before.MapRange()
	if !entry.Next() || after.Len() == 0 {
		return "", before.Len() > 0
	}
	decoded := after.MapIndex(entry.Key())
	if !decoded.IsValid() {
		return "", false // The codec has normalized the key.
	}
	path, dropped = findDropped(entry.Value(), decoded, depth+1)
	return "[key]" + path, dropped && path != ""
}

func findDroppedField(before, after reflect.Value, depth int) (path string, dropped bool) {
	t := before.Type()
	if typewalk.IsMessageOfAnyGenerator(t) {
		return "", false // Its unexported fields are caches.
	}
	for i := range t.NumField() {
		if t.Field(i).Tag.Get("json") == "-" {
			continue // The field is left out on purpose.
		}
		if path, dropped := findDropped(before.Field(i), after.Field(i), depth+1); dropped {
			return "." + t.Field(i).Name + path, true
		}
	}
	return "", false
}
