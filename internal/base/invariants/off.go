//go:build !invariants

package invariants

// Enabled is true if the program was built with the tag invariants.
const Enabled = false

// Value holds a T that only checks use. Without the tag it takes no space, unless it is the last
// field of a struct.
type Value[T any] struct{}

// Get returns the zero value.
func (*Value[T]) Get() (zero T) { return zero }

// Set does nothing.
func (*Value[T]) Set(T) {}
