// Package columns holds the one walk that lists the columns of a struct for CSV, Parquet, Avro and
// PostgreSQL, and the one rule that matches them with the columns of the data.
package columns

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/gotype/jsonfields"
)

// Field is a field of a struct that can take a column.
type Field struct {
	// Name is the name in the format's own tag or, without one, the name in Go.
	Name string
	// JSON is the name in the json tag, or "".
	JSON string
}

// FieldOf returns the Field of a struct field. name is the name in the format's tag, or "".
func FieldOf(f reflect.StructField, name string) Field {
	if name == "" {
		name = f.Name
	}
	tag := jsonfields.TagOf(f)
	if tag.Excluded {
		return Field{Name: name}
	}
	return Field{Name: name, JSON: tag.Name}
}

// Missing is the index of the column of a field that has none.
const Missing = -1

// Match returns the index of each field's column, or Missing. It tries these rules in order,
// each for all fields that have no column yet:
//
//  1. The column is the field's Name.
//  2. The column is the field's JSON name.
//  3. The column is one of the two, without regard to case, underscores, hyphens and spaces.
//
// Rules 2 and 3 consider only columns that an earlier rule has not taken. It is an error
// if a rule finds several columns for one field, or if rule 3 finds one column for several
// fields. tag is the key of the format's struct tag, for the remedy in the error.
func Match(fields []Field, columns []string, tag string) ([]int, error) {
	found := slices.Repeat([]int{Missing}, len(fields))
	for _, r := range rules {
		free := map[string][]int{}
		taken := make(map[int]bool, len(fields))
		for _, c := range found {
			taken[c] = true
		}
		wanted := map[string]bool{}
		for i, f := range fields {
			for _, name := range r.names(f) {
				wanted[name] = wanted[name] || found[i] == Missing && name != ""
			}
		}
		for c, name := range columns {
			if name = r.normalize(name); wanted[name] && !taken[c] && len(free[name]) < 2 {
				free[name] = append(free[name], c)
			}
		}
		if err := r.apply(fields, columns, tag, free, found); err != nil {
			return nil, err
		}
	}
	return found, nil
}

type rule struct {
	names     func(Field) []string
	normalize func(string) string
	// exclusive forbids two fields to share a column.
	exclusive bool
}

var rules = []rule{
	{names: func(f Field) []string { return []string{f.Name} }, normalize: strings.Clone},
	{names: func(f Field) []string { return []string{f.JSON} }, normalize: strings.Clone},
	{names: func(f Field) []string { return slices.Compact([]string{fold(f.Name), fold(f.JSON)}) }, normalize: fold, exclusive: true},
}

// apply gives columns to the fields that have none. free maps a name to its unused columns.
func (r rule) apply(fields []Field, columns []string, tag string, free map[string][]int, found []int) error {
	for i, f := range fields {
		if found[i] != Missing {
			continue
		}
		var candidates []int
		for _, name := range r.names(f) {
			candidates = append(candidates, free[name]...)
		}
		if len(candidates) == 0 {
			continue
		}
		name := printable.Excerpt(columns[candidates[0]])
		if len(candidates) > 1 {
			if columns[candidates[0]] == columns[candidates[1]] {
				return fmt.Errorf("there are two columns %s; rename one of them", name)
			}
			return fmt.Errorf("both column %s and column %s match field %s; choose one with the tag %s:%s",
				name, printable.Excerpt(columns[candidates[1]]), f.Name, tag, name)
		}
		if other := slices.Index(found, candidates[0]); r.exclusive && other >= 0 {
			return fmt.Errorf("column %s matches both field %s and field %s; give one of them the tag %s:%s", name, fields[other].Name, f.Name, tag, name)
		}
		found[i] = candidates[0]
	}
	return nil
}

func fold(name string) string {
	return strings.Map(func(r rune) rune {
		if r == '_' || r == '-' || unicode.IsSpace(r) {
			return -1
		}
		return unicode.ToLower(r)
	}, name)
}

// RequireAny returns an error if there are fields and columns but Match has paired none.
func RequireAny(found []int, fields []Field, columns []string, tag string) error {
	if len(fields) == 0 || len(columns) == 0 || slices.ContainsFunc(found, func(c int) bool { return c != Missing }) {
		return nil
	}
	names := make([]string, len(fields))
	for i, f := range fields {
		names[i] = f.Name
	}
	return fmt.Errorf("no field matches a column: the columns are %s and the fields are %s; name a field's column with the tag %s:%s",
		List(columns), List(names), tag, printable.Excerpt(columns[0]))
}

// List quotes the first names for a message.
func List(names []string) string {
	const most = 20
	quoted := make([]string, 0, most+1)
	for _, name := range names[:min(len(names), most)] {
		quoted = append(quoted, printable.Excerpt(name))
	}
	if len(names) > most {
		quoted = append(quoted, fmt.Sprintf("and %d more", len(names)-most))
	}
	return strings.Join(quoted, ", ")
}
