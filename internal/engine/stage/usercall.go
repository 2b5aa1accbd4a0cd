package stage

import (
	"fmt"
	"path"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
)

// CallUser calls f and returns a panic of user code as an error, with the stack trace or with only the
// line. It does not recover a panic of the engine.
func CallUser(f func() error, withStack bool) (err error) {
	returned := false
	defer func() {
		if returned {
			return
		}
		site, inEngine := panicSite()
		if inEngine {
			return
		}
		p := recover()
		cause, ok := p.(error)
		if !ok {
			cause = fmt.Errorf("%v", p)
		}
		if withStack {
			err = fmt.Errorf("panic: %w\n%s", cause, debug.Stack())
		} else {
			err = fmt.Errorf("panic: %w (%s)", cause, site)
		}
	}()
	err = f()
	returned = true
	return err
}

const module = "github.com/weirstream/weir/"

// enginePackages are the prefixes of the functions whose panic may leave state or a batch half changed.
var enginePackages = []string{
	module + "internal/engine/", module + "internal/operator", module + "internal/state/",
	module + "state.", module + "stream.", module + "agg.", "github.com/cockroachdb/pebble",
}

// panicSite returns the line outside the runtime that has raised the current panic, and whether that
// line belongs to the engine. Only a deferred function may call it.
func panicSite() (site string, inEngine bool) {
	var pcs [32]uintptr
	frames := runtime.CallersFrames(pcs[:runtime.Callers(2, pcs[:])])
	for raised := false; ; {
		f, more := frames.Next()
		raised = raised || f.Function == "runtime.gopanic"
		if raised && !strings.HasPrefix(f.Function, "runtime.") && !strings.HasPrefix(f.Function, "internal/") {
			inEngine = slices.ContainsFunc(enginePackages, func(p string) bool { return strings.HasPrefix(f.Function, p) })
			return fmt.Sprintf("%s:%d", path.Base(f.File), f.Line), inEngine && !strings.HasSuffix(f.File, "_test.go")
		}
		if !more {
			return "", true
		}
	}
}
