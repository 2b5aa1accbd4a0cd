package schema

import "math"

// Distances from a stored form to a wanted one. Between Alike and Far lie forms
// that keep all stored fields, by how many they add, and behind these those that
// drop some, by how many.
const (
	// Alike forms differ at most in the names of their types.
	Alike = 0
	// Far is a form that no rule makes of the stored one.
	Far = math.MaxInt

	lossy = 1 << 20
)

// Distance tells how unlike a wanted form a stored one is. Of several types the
// nearest is taken for the one that has stored it.
func Distance(stored, wanted *Schema) int {
	conv, err := Convert(stored, wanted, nil)
	switch {
	case err != nil:
		return Far
	case conv.dropped > 0:
		return lossy + conv.dropped
	case conv.Same && same(wanted.Root.unboxed(), stored.Root.unboxed(), map[pair]bool{}): // and not by an alias
		return Alike
	}
	return Alike + 1 + len(conv.Notes)
}
