package registry

import (
	"reflect"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// variables provides the variables on the heap that the Avro library needs, without an allocation for each record.
type variables[T any] struct {
	pool  sync.Pool
	reuse bool
}

// isReusable reports whether no marshaler can keep an address within a variable of t.
func isReusable(t reflect.Type) bool {
	return !typewalk.Of(t).Contains(func(n *typewalk.Node) bool {
		return n.Methods != typewalk.TextMethods{} && n.Type != reflect.TypeFor[time.Time]()
	})
}

// take returns a variable that is zero.
func (s *variables[T]) take() *T {
	if s.reuse {
		if v, ok := s.pool.Get().(*T); ok {
			return v
		}
	}
	return new(T)
}

// release ends the use of a variable. Calling it is optional.
func (s *variables[T]) release(v *T) {
	if s.reuse {
		var zero T
		*v = zero
		s.pool.Put(v)
	}
}
