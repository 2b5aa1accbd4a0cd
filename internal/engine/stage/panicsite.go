package stage

import (
	"fmt"
	"path"
	"reflect"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
)

// A panic of the engine may leave state or a batch half changed, so it must never be taken for a bad
// record. A panic belongs to the innermost frame of its stack that is not in a library.
//
// Frames are classified by their files. The name of a function is not enough, because the compiler names
// a closure of the engine after the user's function into which it has inlined the closure's parent.

// owner is the kind of code in a frame.
type owner int

const (
	userCode owner = iota
	// libraryCode acts for its caller.
	libraryCode
	// operatorCode is the part of the engine that calls the functions of a job.
	operatorCode
	engineCode
)

// folderOwners classifies the folders of Weir. The first prefix that matches applies. All other folders,
// such as those of examples, hold user code.
var folderOwners = []struct {
	owner    owner
	prefixes []string
}{
	{userCode, []string{"internal/tests/", "internal/testutil/"}},
	{libraryCode, []string{
		"checkpoint/", "codec/", "connector/", "storage/", "watermark/", "window/",
		"internal/base/", "internal/encoding/", "internal/gotype/", "internal/jobcontext/",
	}},
	{operatorCode, []string{"stream/", "table/", "internal/engine/stage/"}},
	{engineCode, []string{"agg/", "pattern/", "savepoint/", "state/", "internal/"}},
}

// libraries are the prefixes of the other modules that the engine calls while it handles a record.
var libraries = []string{
	"github.com/cockroachdb/", "github.com/RaduBerinde/", "github.com/DataDog/zstd", "github.com/golang/snappy",
	"github.com/minio/minlz", "github.com/klauspost/", "github.com/cespare/xxhash", "github.com/zeebo/xxh3",
	"github.com/twmb/avro", "github.com/goccy/go-json", "google.golang.org/protobuf/",
}

// panicSite reports whether the current panic belongs to the engine, and otherwise returns the line of
// the user code. Only a deferred function may call it. keyed is true if the panic may have interrupted
// a change of keyed state.
func panicSite(keyed bool) (site string, inEngine bool) {
	pcs := make([]uintptr, 64)
	n := runtime.Callers(2, pcs)
	for ; n == len(pcs); n = runtime.Callers(2, pcs) {
		pcs = make([]uintptr, 4*n)
	}
	var stack []runtime.Frame
	frames := runtime.CallersFrames(pcs[:n])
	for raised, more := false, true; more; {
		var f runtime.Frame
		f, more = frames.Next()
		if raised = raised || f.Function == "runtime.gopanic"; raised && !hasPrefix(f.Function, "runtime.", "internal/") {
			stack = append(stack, f)
		}
	}
	return blame(stack, keyed)
}

// blame is panicSite for the frames of a panic outside the runtime, innermost first.
func blame(stack []runtime.Frame, keyed bool) (site string, inEngine bool) {
	var library runtime.Frame
	for _, f := range stack {
		switch ownerOf(f) {
		case userCode:
			return lineOf(f), false
		case libraryCode:
			library = f
		case operatorCode:
			// A job may pass a function of a library, as in Map(s, netip.MustParseAddr). The loops
			// without keyed state call no library themselves.
			return lineOf(library), keyed || library.File == ""
		case engineCode:
			return "", true
		}
	}
	return "", true
}

func lineOf(f runtime.Frame) string { return fmt.Sprintf("%s:%d", path.Base(f.File), f.Line) }

func ownerOf(f runtime.Frame) owner {
	if strings.HasSuffix(f.File, "_test.go") {
		return userCode
	}
	if file, ok := strings.CutPrefix(f.File, moduleRoot()); ok {
		for _, folders := range folderOwners {
			if hasPrefix(file, folders.prefixes...) {
				return folders.owner
			}
		}
	}
	if hasPrefix(f.Function, libraries...) || inStandardLibrary(f.File) {
		return libraryCode
	}
	return userCode
}

func inStandardLibrary(file string) bool {
	if root := rootOf(path.Base, "path/path.go"); root != "" {
		return strings.HasPrefix(file, root)
	}
	// With -trimpath, a file's name begins with the path of its package. The first element of that path
	// has no dot in the standard library, but may also have none in a user's module.
	first, _, _ := strings.Cut(file, "/")
	if first == "" || first == "command-line-arguments" || strings.Contains(first, ".") {
		return false
	}
	info, ok := debug.ReadBuildInfo()
	return ok && !slices.ContainsFunc(append(info.Deps, &info.Main), func(m *debug.Module) bool {
		return hasPrefix(file, m.Path+"/", m.Path+"@")
	})
}

func moduleRoot() string { return rootOf(hasPrefix, "internal/engine/stage/panicsite.go") }

// rootOf returns what precedes the relative name of a function's file in the names of this binary.
func rootOf(function any, relative string) string {
	pc := reflect.ValueOf(function).Pointer()
	file, _ := runtime.FuncForPC(pc).FileLine(pc)
	return strings.TrimSuffix(file, relative)
}

func hasPrefix(s string, prefixes ...string) bool {
	for _, p := range prefixes {
		if strings.HasPrefix(s, p) {
			return true
		}
	}
	return false
}
