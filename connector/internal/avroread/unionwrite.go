package avroread

// This file chooses among the records of a union. The Avro library takes the first branch that accepts a value, and
// ignores the value's name and its surplus fields, so it would write a withdrawal as a deposit. It does obey a map
// whose only key names a branch. A Writer therefore passes it a copy of the value with such a map at each of these
// unions.
//
// A value is written as the first of these that applies:
//
//  1. The record with the name of its Go type, or that a map with one entry names, as in {"bank.Withdrawn": value}.
//     unlessLossy has the exception.
//  2. The record with exactly the value's fields, or else one that holds all of them, or else one that holds all that
//     are not nil. A tie causes a warning.
//  3. The first record that accepts the value, with a warning of the lost fields. If a record of rule 1 or one with
//     exactly its fields has refused the value, that is an error instead.
//
// For a map or a struct that several branches accept, or that has more fields than its branch, the choice can take 15
// times as long as the encoding.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/twmb/avro"

	"github.com/weirstream/weir/internal/health"
)

var errTooDeep = fmt.Errorf("the value is nested more than %d deep, or refers to itself", maxNesting)

// tagged returns a value with the encoding of v in which each choice is made. It leaves a value that does not fit its
// type to the library, which reports that.
func (p *unionPlan) tagged(ctx context.Context, v reflect.Value, depth int) (any, error) {
	content := contentOf(v)
	switch {
	case depth > maxNesting:
		return nil, errTooDeep
	case !p.leadsToChoice || !content.IsValid():
	case p.isUnion():
		return p.taggedUnion(ctx, content, depth+1)
	case isRecord(p.node) && isContainer(content.Type()):
		return p.taggedRecord(ctx, content, depth+1)
	case p.node.Type == "array" && isList(content.Type()):
		items := make([]any, content.Len())
		var err error
		for i := 0; i < len(items) && err == nil; i++ {
			items[i], err = p.parts[0].tagged(ctx, content.Index(i), depth+1)
		}
		return items, err
	case p.node.Type == "map" && hasTextKeys(content.Type()):
		entries := make(object, content.Len())
		var err error
		for entry := content.MapRange(); err == nil && entry.Next(); {
			entries[entry.Key().String()], err = p.parts[0].tagged(ctx, entry.Value(), depth+1)
		}
		return entries, err
	}
	return unchanged(v), nil
}

// contentOf follows pointers and interfaces. The result is zero for any kind of nil.
func contentOf(v reflect.Value) reflect.Value {
	for i := 0; i < maxPointers && (v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface); i++ {
		v = v.Elem()
	}
	if (v.Kind() == reflect.Map || v.Kind() == reflect.Slice) && v.IsNil() {
		return reflect.Value{}
	}
	return v
}

// unchanged returns v, or its address if the library may need that to call a method of v or of its parts.
func unchanged(v reflect.Value) any {
	if v.CanAddr() && (writesText(v.Type()) || v.Kind() == reflect.Struct || v.Kind() == reflect.Array) {
		return v.Addr().Interface()
	}
	return v.Interface()
}

// isContainer reports whether the values of t have fields by name.
func isContainer(t reflect.Type) bool { return t.Kind() == reflect.Struct || hasTextKeys(t) }

// member is a field of a struct or an entry of a map.
type member struct {
	value reflect.Value
	// omitted is true for a zero field with the tag option omitzero.
	omitted bool
}

// membersOf returns the members of a container by name.
func (p *unionPlan) membersOf(v reflect.Value) map[string]member {
	members := map[string]member{}
	if v.Kind() == reflect.Map {
		for key, value := range v.Seq2() {
			members[key.String()] = member{value: value}
		}
		return members
	}
	for _, f := range p.structPlan(v.Type()).fields {
		value, err := v.FieldByIndexErr(f.index)
		if err != nil { // The field is behind a nil embedded pointer.
			value = reflect.Zero(f.typ)
		}
		if value.CanInterface() {
			members[f.Name] = member{value, f.omitZero && isZero(value)}
		}
	}
	return members
}

func isZero(v reflect.Value) bool {
	if own, ok := unchanged(v).(interface{ IsZero() bool }); ok && contentOf(v).IsValid() {
		return own.IsZero()
	}
	return v.IsZero()
}

func (p *unionPlan) taggedRecord(ctx context.Context, v reflect.Value, depth int) (_ any, err error) {
	members, record := p.membersOf(v), object{}
	for i, f := range p.node.Fields {
		part := p.parts[i]
		switch m, ok := members[f.Name]; {
		case !ok && v.Kind() == reflect.Struct:
			return unchanged(v), nil
		case !ok, m.omitted && f.HasDefault: // The library writes the default of a missing entry.
		case m.omitted && part.isUnion() && part.branch("null") != nil:
			record[f.Name] = nil
		default:
			if record[f.Name], err = part.tagged(ctx, m.value, depth); err != nil {
				return nil, fmt.Errorf("field %s: %w", f.Name, err)
			}
		}
	}
	return record, nil
}

// branch returns the branch of a union with a full name, or else with that name in a namespace, or nil.
func (p *unionPlan) branch(name string) (found *unionPlan) {
	for _, b := range p.parts {
		if b.name == name || (found == nil && shortName(b.name) == name) {
			found = b
		}
	}
	return found
}

func (p *unionPlan) taggedUnion(ctx context.Context, v reflect.Value, depth int) (any, error) {
	t := v.Type()
	if array := p.branch("array"); array != nil && isList(t) && !isBytes(t) && t != reflect.TypeFor[avro.ArrayRecord]() {
		return array.tagged(ctx, v, depth)
	}
	if !isContainer(t) {
		return unchanged(v), nil
	}
	members := p.membersOf(v)
	if t.Kind() == reflect.Map && len(members) == 1 { // The program may have named the branch itself.
		key := v.MapKeys()[0].String()
		if b := p.branch(key); b != nil && p.mayName(t, b) {
			if tagged, err := b.asBranch(ctx, members[key].value, depth); err == nil || errors.Is(err, errTooDeep) {
				return tagged, err
			}
		}
	}
	hasOtherName := func(b *unionPlan) bool { return shortName(b.name) != t.Name() }
	named := slices.DeleteFunc(slices.Clone(p.containers), hasOtherName)
	switch {
	case len(named) > 0:
		return p.choose(ctx, p.unlessLossy(ctx, named, v, members), v, members, depth)
	case writesText(t), len(p.containers) == 0: // It may be a time or a decimal.
		return unchanged(v), nil
	}
	tagged, err := p.choose(ctx, p.containers, v, members, depth)
	accepts := func(b *unionPlan) bool { return b.try(unchanged(v)) == nil }
	if err != nil && !errors.Is(err, errTooDeep) && !slices.ContainsFunc(p.containers, accepts) {
		return unchanged(v), nil // Another kind of branch may take it, as a fixed takes an avro.Duration.
	}
	return tagged, err
}

// mayName reports whether a map of the type t can name the branch b. Beside a map branch, a map[string]string with the
// key "string" is data.
func (p *unionPlan) mayName(t reflect.Type, b *unionPlan) bool {
	return isTaggable(t) || isRecord(b.node) || p.branch("map") == nil
}

// isTaggable reports whether the library itself takes the only key of a map of the type t for the name of a branch.
func isTaggable(t reflect.Type) bool { return t.Elem() == anyType }

// unlessLossy returns the branches that have the name of v, unless they would lose fields that the library's own choice
// keeps. In the union [OrderV2, Order], a struct Order with the fields of OrderV2 is thus written whole.
func (p *unionPlan) unlessLossy(
	ctx context.Context, named []*unionPlan, v reflect.Value, members map[string]member,
) []*unionPlan {
	keepsData := func(b *unionPlan) bool {
		if f := p.fitOf(b, members); f != sameMembers {
			return f != losesData
		}
		// A branch that refuses the zero value too has other types of fields. One that only refuses v finds v invalid.
		return b.try(unchanged(v)) == nil || b.try(reflect.New(v.Type()).Interface()) == nil
	}
	if slices.ContainsFunc(named, keepsData) {
		return named
	}
	first := slices.IndexFunc(p.containers, func(b *unionPlan) bool { return b.try(unchanged(v)) == nil })
	if first < 0 || !keepsData(p.containers[first]) {
		return named
	}
	p.warnOfTie(ctx, v.Type(), p.containers[first], named[0])
	return p.containers[first : first+1]
}

// asBranch returns the map that selects p as the branch of v. It tries the value, because the library would go on to
// other branches if p refused it.
func (p *unionPlan) asBranch(ctx context.Context, v reflect.Value, depth int) (any, error) {
	tagged, err := p.tagged(ctx, v, depth)
	if err == nil {
		err = p.try(tagged)
	}
	if err != nil {
		return nil, fmt.Errorf("as %s: %w", p.name, err)
	}
	return object{p.name: tagged}, nil
}

func (p *unionPlan) try(v any) error {
	s, err := p.alone()
	if err == nil {
		_, err = s.AppendEncode(nil, v)
	}
	return err
}

// fit is how well a branch holds the members of a value. Lower is better.
type fit int

const (
	sameMembers fit = iota
	// holdsAll is for a map, or a record with further fields that may have defaults.
	holdsAll
	// losesNil is for a struct that has pointers for the fields of several records.
	losesNil
	losesData
)

// fitOf compares the members with the branch b of the union p.
func (p *unionPlan) fitOf(b *unionPlan, members map[string]member) fit {
	if !isRecord(b.node) {
		return holdsAll
	}
	result := holdsAll
	// Beside a map, which can have any members, equal names prove nothing.
	if len(members) == len(b.node.Fields) && p.branch("map") == nil {
		result = sameMembers
	}
	for name, m := range members {
		switch {
		case slices.ContainsFunc(b.node.Fields, func(f avro.SchemaField) bool { return f.Name == name }):
		case contentOf(m.value).IsValid():
			return losesData
		default:
			result = losesNil
		}
	}
	return result
}

// choose tags v with the candidate that fits best among those that accept it. Of equal ones it takes the first.
func (p *unionPlan) choose(
	ctx context.Context, candidates []*unionPlan, v reflect.Value, members map[string]member, depth int,
) (_ any, firstErr error) {
	fitOf := func(b *unionPlan) fit { return p.fitOf(b, members) }
	candidates = slices.Clone(candidates)
	slices.SortStableFunc(candidates, func(a, b *unionPlan) int { return cmp.Compare(fitOf(a), fitOf(b)) })
	for i, b := range candidates {
		if fitOf(b) == losesData && fitOf(candidates[0]) == sameMembers {
			break // The value is a bad record of that first type.
		}
		tagged, err := b.asBranch(ctx, v, depth)
		if errors.Is(err, errTooDeep) {
			return nil, errTooDeep
		}
		if err != nil {
			firstErr = cmp.Or(firstErr, err)
			continue
		}
		if fitOf(b) == losesData && !p.warnedOfLoss.Swap(true) {
			health.Logger(ctx).Warn("the branch of an Avro union lacks fields of a value, so they are not written; "+
				`add them to the schema, or give them the tag avro:"-"`, "type", v.Type().String(), "branch", b.name)
		}
		for _, rival := range candidates[i+1:] {
			if !p.warnedOfTie.Load() && fitOf(rival) == fitOf(b) && rival.try(unchanged(v)) == nil {
				p.warnOfTie(ctx, v.Type(), b, rival)
			}
		}
		return tagged, nil
	}
	return nil, firstErr
}

func (p *unionPlan) warnOfTie(ctx context.Context, t reflect.Type, chosen, rival *unionPlan) {
	if !p.warnedOfTie.Swap(true) {
		health.Logger(ctx).Warn("a value fits several branches of an Avro union, and is written as the first; to keep its "+
			"type, read and write the topic with registry.AvroOneOf, or write a struct that has the name of its record",
			"type", t.String(), "branch", chosen.name, "other", rival.name)
	}
}
