package wire

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// RefusedError describes a part of a type that cannot travel.
type RefusedError struct {
	// Root is the compiled type, and Part the type of the part.
	Root, Part reflect.Type
	// Path leads from Root to the part, as in ".Items[].Done". It is empty if the part is Root.
	Path string
	// Reason says what the part is, as in "a channel".
	Reason string
	// Holder is the innermost named struct that contains the part, or nil.
	Holder reflect.Type
}

func (e *RefusedError) Error() string {
	if e.Path == "" {
		return fmt.Sprintf("type %v is %s", e.Root, e.Reason)
	}
	return fmt.Sprintf("in type %v, %s (%v) is %s", e.Root, strings.TrimPrefix(e.Path, "."), e.Part, e.Reason)
}

// refusal returns the first part of n that cannot travel, or nil. It skips the types in seen.
func (c *compiler) refusal(n *typewalk.Node, seen map[reflect.Type]bool) *RefusedError {
	_, custom := c.customs[n.Type]
	if seen[n.Type] || custom || n.Type.Size() == 0 || isTime(n) || isZone(n) || hasMarshaler(n) {
		return nil
	}
	seen[n.Type] = true
	return c.partRefusal(n, seen)
}

// partRefusal is refusal for a type that is to travel part by part.
func (c *compiler) partRefusal(n *typewalk.Node, seen map[reflect.Type]bool) *RefusedError {
	if reason := boundToProcess(n); reason != "" {
		return &RefusedError{Part: n.Type, Reason: reason}
	}
	for _, f := range n.Fields {
		if r := c.fieldRefusal(n, f, seen); r != nil {
			if r.Holder == nil && n.Type.Name() != "" {
				r.Holder = n.Type
			}
			return r.under("." + f.Name)
		}
	}
	if n.Key != nil {
		if r := c.refusal(n.Key, seen); r != nil {
			return r.under("[key]")
		}
	}
	switch {
	case n.Elem == nil:
		return nil
	case n.Kind == reflect.Pointer:
		return c.refusal(n.Elem, seen)
	default:
		return c.refusal(n.Elem, seen).under("[]")
	}
}

func (c *compiler) fieldRefusal(n *typewalk.Node, f typewalk.Field, seen map[reflect.Type]bool) *RefusedError {
	if c.isFailureCause(n, f) || typewalk.IsMessageCache(n.Type, f.StructField) {
		return nil
	}
	variants := c.variants(n, f)
	if variants == nil {
		return c.refusal(f.Node, seen)
	}
	for _, v := range variants {
		if r := c.refusal(v.Elem, seen); r != nil {
			return r
		}
	}
	return nil
}

func (e *RefusedError) under(step string) *RefusedError {
	if e != nil {
		e.Path = step + e.Path
	}
	return e
}

// boundToProcess says what n is if a copy of it has no meaning in another process, or returns "".
func boundToProcess(n *typewalk.Node) string {
	switch n.Kind {
	case reflect.Interface:
		return "an interface"
	case reflect.Func:
		return "a function"
	case reflect.Chan:
		return "a channel"
	case reflect.Uintptr, reflect.UnsafePointer:
		return "an address"
	}
	switch n.Type.PkgPath() {
	case "sync", "sync/atomic", "internal/sync":
		return "a synchronization primitive"
	case "unique", "weak":
		return "a handle that is compared by address"
	}
	if n.Type == reflect.TypeFor[strings.Builder]() {
		return "a value that must not be copied"
	}
	return ""
}
