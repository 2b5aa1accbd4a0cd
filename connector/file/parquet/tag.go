package parquet

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
)

// tag holds the options of a field, in the syntax of parquet-go. Options that
// concern only writers are ignored.
type tag struct {
	options string // what follows the name
	all     reflect.StructTag
}

// lookup returns the first argument of an option such as decimal(2:10).
func (t tag) lookup(name string) (argument string, ok bool) {
	for option := range strings.SplitSeq(t.options, ",") {
		if key, arguments, _ := strings.Cut(option, "("); key == name {
			argument, _, _ = strings.Cut(strings.TrimSuffix(arguments, ")"), ":")
			return argument, true
		}
	}
	return "", false
}

func (t tag) has(name string) bool {
	_, ok := t.lookup(name)
	return ok
}

// without returns the tag without an option that takes no arguments.
func (t tag) without(name string) tag {
	t.options = strings.Join(slices.DeleteFunc(strings.Split(t.options, ","), func(option string) bool { return option == name }), ",")
	return t
}

// of returns the options under another key of the struct tag.
func (t tag) of(key string) tag {
	_, options, _ := strings.Cut(t.all.Get(key), ",")
	return tag{options: options}
}

// element returns the options for the elements of a slice.
func (t tag) element() tag {
	return tag{options: t.of("parquet-element").options + "," + t.options}
}

// unit returns the unit in an option: 0 without the option, and fallback if it names none.
func (t tag) unit(name string, fallback time.Duration) (time.Duration, error) {
	argument, ok := t.lookup(name)
	switch {
	case !ok:
		return 0, nil
	case argument == "":
		return fallback, nil
	case argument == "millisecond":
		return time.Millisecond, nil
	case argument == "microsecond":
		return time.Microsecond, nil
	case argument == "nanosecond":
		return time.Nanosecond, nil
	case argument == "second":
		return time.Second, nil
	}
	return 0, fmt.Errorf("the tag option %s(%s) needs the unit second, millisecond, microsecond or nanosecond", name, argument)
}

// scale returns the scale in the option decimal(scale:precision), or 0 without the option.
func (t tag) scale() (int, error) {
	argument, ok := t.lookup("decimal")
	if !ok {
		return 0, nil
	}
	scale, err := strconv.Atoi(argument)
	if err != nil || scale < 0 || scale > maxDecimalScale {
		return 0, fmt.Errorf("the tag option decimal(scale:precision) has the invalid scale %q", argument)
	}
	return scale, nil
}
