package watermark

import (
	"reflect"
	"runtime"
	"strings"
)

// identity is splittime.Saved.Strategy. Snapshots store the text, so a change of it discards their watermarks,
// except in the options that splittime.Saved.HoldsFor ignores.
func (c *config) identity() string {
	if c.assign == nil {
		return c.describe()
	}
	return c.describe() + " timestamps(" + c.assignName + ")"
}

// declaredName returns the name of a function or method without its package and type. It returns "" for a function
// literal, whose name changes with the code around it.
//
//go:noinline
func declaredName(function any) string {
	name := runtime.FuncForPC(reflect.ValueOf(function).Pointer()).Name()
	name = name[strings.LastIndex(name, ".")+1:]
	if strings.Trim(strings.TrimPrefix(name, "func"), "0123456789]") == "" {
		return ""
	}
	return name
}
