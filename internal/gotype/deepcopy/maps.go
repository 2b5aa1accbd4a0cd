package deepcopy

import (
	"maps"
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

func (c *Copier) planMap(self *plan, t reflect.Type) func(unsafe.Pointer) {
	clone, detachValues, cycles := planMapClone(t), c.planMapValues(t), mayCycle(t)
	return func(at unsafe.Pointer) {
		m := (*unsafe.Pointer)(at)
		from := original{plan: self, address: *m}
		remembers := cycles || erased.RawMapLen(at) >= largeMapEntries
		if from.address == nil || remembers && c.recall(from, m) {
			return
		}
		clone(at)
		if remembers {
			c.copies[from] = *m
		}
		if detachValues != nil {
			detachValues(at)
		}
	}
}

// planMapClone returns a function that replaces a map with another one that has the same entries.
func planMapClone(t reflect.Type) func(unsafe.Pointer) {
	switch typewalk.NativeMapOf(t) {
	case typewalk.StringMap:
		return cloneNative[string]
	case typewalk.Int64Map:
		return cloneNative[int64]
	case typewalk.IntMap:
		return cloneNative[int]
	case typewalk.Float64Map:
		return cloneNative[float64]
	case typewalk.BoolMap:
		return cloneNative[bool]
	case typewalk.AnyMap:
		return cloneNative[any]
	}
	key, value := reflect.New(t.Key()).Elem(), reflect.New(t.Elem()).Elem()
	return func(at unsafe.Pointer) {
		m := reflect.NewAt(t, at).Elem()
		clone := reflect.MakeMapWithSize(t, m.Len())
		for entries := m.MapRange(); entries.Next(); {
			key.SetIterKey(entries)
			value.SetIterValue(entries)
			clone.SetMapIndex(key, value)
		}
		m.Set(clone)
	}
}

func cloneNative[V any](at unsafe.Pointer) {
	m := (*map[string]V)(at)
	*m = maps.Clone(*m)
}

// planMapValues returns a function that detaches the values of a map, or nil if they need no copy.
func (c *Copier) planMapValues(t reflect.Type) func(unsafe.Pointer) {
	if typewalk.NativeMapOf(t) == typewalk.AnyMap {
		return c.detachAnyValues
	}
	value := c.planOf(t.Elem())
	if value == nil {
		return nil
	}
	// A value may hold a map of the same type, so each call needs variables of its own.
	variables := typewalk.NewMapEntries(t, true)
	return func(at unsafe.Pointer) {
		m := reflect.NewAt(t, at).Elem()
		e := variables.Take()
		for entries := m.MapRange(); entries.Next(); {
			e.Key.SetIterKey(entries)
			// Assigning to a key with a NaN would add an entry.
			if !e.Key.Equal(e.Key) {
				continue
			}
			e.Value.SetIterValue(entries)
			value.detach(e.ValueAt)
			m.SetMapIndex(e.Key, e.Value)
		}
		variables.Release(e)
	}
}

func (c *Copier) detachAnyValues(at unsafe.Pointer) {
	m := *(*map[string]any)(at)
	for key, value := range m {
		switch value.(type) {
		case nil, string, float64, bool: // These are most values of JSON.
		default:
			if copied, ok := c.copyDynamic(reflect.ValueOf(value)); ok {
				m[key] = copied.Interface()
			}
		}
	}
}
