package schema

import (
	"errors"
	"slices"
)

// Difference describes how a wanted schema differs from a stored schema, ignoring type names. The
// zero value means no difference. A nil *Difference means that no conversion exists.
type Difference struct {
	// dropped holds the paths of dropped fields. changed holds the paths of all fields that are
	// dropped, new, renamed or of another type.
	dropped, changed []string
	// adds is true if a wanted field is not stored, and recoded if the encodings differ.
	adds, recoded bool
	// unrelated is true if both schemas are structs with no field in common. No other field is set
	// then.
	unrelated bool
	// former is true if the wanted schema is the one in which earlier releases stored the type.
	former bool
}

// Former marks d as the difference to the schema in which earlier releases stored a type, and
// returns d. d may be nil.
func (d *Difference) Former() *Difference {
	if d != nil {
		d.former = true
	}
	return d
}

// Compare compares two schemas. It returns nil if no conversion exists, unless both are structs with
// no field in common.
func Compare(stored, wanted *Schema) *Difference {
	conv, err := Convert(stored, wanted, nil)
	if err != nil {
		if w, r := stored.Root.unboxed(), wanted.Root.unboxed(); w.Kind == Record && r.Kind == Record {
			if _, dropped := match(w, r); len(dropped) == len(w.Fields) {
				return &Difference{unrelated: true}
			}
		}
		return nil
	}
	if !conv.equal || len(conv.difference.changed) > 0 || stored.Root.unboxed().Kind != wanted.Root.unboxed().Kind {
		conv.difference.changed = append(conv.difference.changed, "")
	}
	conv.difference.recoded = stored.avro != wanted.avro
	conv.difference.former = conv.relabeled // A version whose field really is a string is nearer.
	return &conv.difference
}

// Dropped returns the number of stored fields that the wanted schema lacks.
func (d *Difference) Dropped() int { return len(d.dropped) }

// IsEmpty reports whether the schemas are equivalent. It returns false if d is nil.
func (d *Difference) IsEmpty() bool { return d != nil && !d.unrelated && len(d.changed) == 0 }

var errAmbiguous = errors.New("the stored schema matches none of the types of its migrations, and a guess could skip or repeat a migration: " +
	"if it was stored after a migration, remove that migration; otherwise give the old type exactly the stored fields")

var errJSON = errors.New("JSON does not record which type stored it, and every type could read it: " +
	"if it was stored after a migration, remove that migration; otherwise give the migration codec.JSON of the old type")

// Nearest returns the index of the version of a type that stored a value with the format id
// storedID. versions holds the difference from the stored schema to each version, newest first.
// Nearest returns 0 if no version can read the value, and an error if the choice is ambiguous.
//
// A wrong guess would skip or repeat a migration. So an old version must have exactly the stored
// fields, and the newest version, which keeps evolving, must be clearly nearer than every old
// version.
func Nearest(storedID string, versions []*Difference) (int, error) {
	if i := slices.IndexFunc(versions, func(d *Difference) bool { return d.IsEmpty() && !d.former }); i >= 0 {
		return i, nil
	}
	// Earlier releases rejected migrations between types that they stored identically. So of
	// several versions with the same former schema, only the oldest can have stored the value.
	for i, d := range slices.Backward(versions) {
		if d.IsEmpty() {
			return i, nil
		}
	}
	if storedID == "json" {
		return 0, errJSON
	}
	var err error
	for i, d := range versions {
		if d == nil || d.unrelated {
			continue
		}
		nearest := i == 0 || !d.adds && len(d.dropped) == 0
		for j, other := range versions {
			if i != j && (other == nil || !other.unrelated) {
				// An old version may have other field types only if the encoding differs.
				nearest = nearest && (i == 0 || d.recoded) && d.nearer(other, i < j)
			}
		}
		if nearest {
			return i, nil
		}
		err = errAmbiguous
	}
	return 0, err
}

// nearer reports whether d is nearer to the stored schema than other. A version that drops a field
// that the other may keep is never nearer. A stored field that only the newer version has favors
// that version, unless all fields of the older version are stored too.
func (d *Difference) nearer(other *Difference, newer bool) bool {
	if other == nil {
		return len(d.dropped) == 0
	}
	return hasAll(other.dropped, d.dropped) && isProperSubset(d.changed, other.changed) ||
		newer && other.adds && isProperSubset(d.dropped, other.dropped)
}

// isProperSubset reports whether x is a proper subset of y.
func isProperSubset(x, y []string) bool { return hasAll(y, x) && !hasAll(x, y) }

func hasAll(set, of []string) bool {
	return !slices.ContainsFunc(of, func(s string) bool { return !slices.Contains(set, s) })
}
