package file

import (
	"reflect"
	"slices"
	"time"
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

// unusedZone returns the build warning of TimeZone. UTC is the default, so it needs no field.
func (c *csvConfig) unusedZone(columns []column) []string {
	if c.zone == nil || c.zone.String() == "UTC" || slices.ContainsFunc(columns, column.isTime) {
		return nil
	}
	return []string{"file.TimeZone" + needsTimeField}
}

const (
	needsTimeField = " has no effect, because no field has the type time.Time or codec.Timestamp; " +
		"give a field such a type, or remove the option"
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

// isTime reports whether cellParser.setterOf parses the column as a time.
func (c column) isTime() bool {
	t := c.valueType()
	_, isTimestamp := timestampIn(reflect.New(t).Elem())
	return isTimestamp || t == reflect.TypeFor[time.Time]()
}

// isNumber reports whether cellParser.setterOf parses the column as a number.
func (c column) isNumber() bool {
	t := c.valueType()
	return t.Kind() >= reflect.Int && t.Kind() <= reflect.Float64 && !unmarshalsText(t)
}
