package schema

import (
	"errors"
	"slices"
)

// Difference is how a wanted form differs from a stored one, apart from the names
// of types. The zero value is none; nil says that no rule makes the one of the other.
type Difference struct {
	// changed are the paths of all that is dropped, new, renamed or of another type.
	dropped, changed []string
	// adds tells that a wanted field is not stored, recoded that the encoding is another.
	adds, recoded bool
	// unrelated tells that they are structs without a field in common, and nothing else.
	unrelated bool
	// former is true if the wanted form is the one in which earlier releases stored the type.
	former bool
}

// Former marks d as the difference to the form in which earlier releases stored a
// type, and returns it. d may be nil.
func (d *Difference) Former() *Difference {
	if d != nil {
		d.former = true
	}
	return d
}

// Differ compares two forms.
func Differ(stored, wanted *Schema) *Difference {
	conv, err := Convert(stored, wanted, nil)
	if err != nil {
		if w, r := stored.Root.unboxed(), wanted.Root.unboxed(); w.Kind == Record && r.Kind == Record {
			if _, dropped := match(w, r); len(dropped) == len(w.Fields) {
				return &Difference{unrelated: true}
			}
		}
		return nil
	}
	if !conv.Same || len(conv.difference.changed) > 0 || stored.Root.unboxed().Kind != wanted.Root.unboxed().Kind {
		conv.difference.changed = append(conv.difference.changed, "")
	}
	conv.difference.recoded = stored.avro != wanted.avro
	return &conv.difference
}

// Dropped returns the number of stored fields that the wanted form lacks.
func (d *Difference) Dropped() int { return len(d.dropped) }

// IsEmpty tells whether the forms are alike.
func (d *Difference) IsEmpty() bool { return d != nil && !d.unrelated && len(d.changed) == 0 }

var errAmbiguous = errors.New("it is in the form of none of the types of its migrations, and a guess could skip one or repeat it: " +
	"if it was stored after a migration take that one out, else give the old type just the stored fields")

var errJSON = errors.New("JSON does not tell which type has stored it, and each would read it: " +
	"if it was stored after a migration take that one out, else give the migration codec.JSON of the old type")

// Nearest tells of the differences to the versions of a type, newest first, which
// one has stored a value in the format storedID: 0 if none can read it.
//
// A wrong guess would skip a migration or repeat it. So an old version must have just
// the stored fields, and the newest, which goes on changing, must be clearly nearer
// than each of them.
func Nearest(storedID string, versions []*Difference) (int, error) {
	if i := slices.IndexFunc(versions, func(d *Difference) bool { return d.IsEmpty() && !d.former }); i >= 0 {
		return i, nil
	}
	// Earlier releases refused migrations between types that they stored alike. So of
	// several versions with the same former form, only the oldest can have stored it.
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
				// Only another encoding accounts for other types in an old version.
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

// nearer compares two versions. One that drops what the other may keep is never nearer. A
// stored field that only the newer one has speaks for that, unless all of the older
// one's are there, too.
func (d *Difference) nearer(other *Difference, newer bool) bool {
	if other == nil {
		return len(d.dropped) == 0
	}
	return hasAll(other.dropped, d.dropped) && isProperSubset(d.changed, other.changed) ||
		newer && other.adds && isProperSubset(d.dropped, other.dropped)
}

// isProperSubset tells whether x is a proper subset of y.
func isProperSubset(x, y []string) bool { return hasAll(y, x) && !hasAll(x, y) }

func hasAll(set, of []string) bool {
	return !slices.ContainsFunc(of, func(s string) bool { return !slices.Contains(set, s) })
}
