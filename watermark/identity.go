package watermark

import (
	"reflect"
	"runtime"
	"strings"
)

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
