//go:build invariants

package invariants

// Enabled is true if the program was built with the tag invariants.
const Enabled = true

// Value holds a T that only checks use.
type Value[T any] struct{ v T }

// Get returns the value of the last Set.
func (v *Value[T]) Get() T { return v.v }

// Set stores a value.
func (v *Value[T]) Set(to T) { v.v = to }
