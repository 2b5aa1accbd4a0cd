package file

import (
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/weirstream/weir/codec"
)

// unusedOptions returns a build warning for each option that needs Watch, if the source lacks it.
func (c *sourceConfig) unusedOptions() []string {
	if c.every > 0 || c.remember == defaultRemember {
		return nil
	}
	return []string{"file.Remember has no effect on a bounded source; add file.Watch, or remove the option"}
}

func (f csvFormat[T]) unusedOptions() []string {
	if f.err != nil { // The columns may be unknown, and the job fails with that error.
		return nil
	}
	return slices.Concat(f.config.unusedZone(f.columns), f.config.unusedNotations(f.columns))
}

// unusedZone returns the build warnings of TimeZone, which reaches only the fields of the type time.Time.
func (c *csvConfig) unusedZone(columns []column) (warnings []string) {
	if c.zone == nil || c.zone.String() == "UTC" { // codec.Timestamp assumes UTC too, so nothing is misread.
		return nil
	}
	for _, col := range columns {
		if col.valueType() == reflect.TypeFor[codec.Timestamp]() {
			warnings = append(warnings, fmt.Sprintf("file.TimeZone has no effect on the column %q, because "+
				"codec.Timestamp reads a time without an offset as UTC; give its field the type time.Time", col.Name))
		}
	}
	if warnings == nil && !slices.ContainsFunc(columns, column.isTime) {
		return []string{"file.TimeZone" + needsTimeField}
	}
	return warnings
}

const (
	needsTimeField = " has no effect, because no field has the type time.Time; " +
		"give a field that type, or remove the option"
	needsNumberField = " has no effect, because no field is a number without an UnmarshalText method; " +
		"give a field a type such as float64, or remove the option"
)

// unusedNotations returns the build warnings of the options for dates and numbers.
func (c *csvConfig) unusedNotations(columns []column) (warnings []string) {
	if !slices.ContainsFunc(columns, column.isTime) {
		switch c.order {
		case dayFirst:
			warnings = append(warnings, "file.DayFirst"+needsTimeField)
		case monthFirst:
			warnings = append(warnings, "file.MonthFirst"+needsTimeField)
		}
	}
	if !slices.ContainsFunc(columns, column.isNumber) {
		if c.numbers.decimalComma {
			warnings = append(warnings, "file.DecimalComma"+needsNumberField)
		}
		if c.numbers.thousands != "" {
			warnings = append(warnings, "file.Thousands"+needsNumberField)
		}
	}
	return warnings
}

// valueType returns the type of the column's field without its pointers.
func (c column) valueType() reflect.Type {
	t := c.typ
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t
}

func (c column) isTime() bool { return c.valueType() == reflect.TypeFor[time.Time]() }

// isNumber reports whether cellParser.setterOf parses the column as a number.
func (c column) isNumber() bool {
	t := c.valueType()
	return t.Kind() >= reflect.Int && t.Kind() <= reflect.Float64 && !unmarshalsText(t)
}
