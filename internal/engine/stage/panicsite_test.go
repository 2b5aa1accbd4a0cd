package stage

import (
	"errors"
	"path"
	"runtime"
	"slices"
	"strings"
	"testing"
)

func TestBlame(t *testing.T) {
	weir := func(file string) runtime.Frame { return runtime.Frame{File: moduleRoot() + file, Line: 1} }
	standard := runtime.Frame{File: rootOf(path.Base, "path/path.go") + "slices/slices.go", Line: 2}
	user := runtime.Frame{Function: "main.price", File: "/src/shop/main.go", Line: 3}
	avro := runtime.Frame{Function: "github.com/twmb/avro.decode", File: "/modules/avro/decode.go"}
	inlined := weir("agg/sum.go")
	inlined.Function = "main.build.Sum[...].func1"
	table, loop := weir("table/joinon.go"), weir("internal/operator/function/stateless.go")

	type stack = []runtime.Frame
	cases := []struct {
		name  string
		stack stack
		keyed bool
		site  string // empty for the engine
	}{
		{"table", stack{table}, true, ""},
		{"table without a key", stack{table}, false, ""},
		{"pattern", stack{weir("pattern/pattern.go"), loop}, true, ""},
		{"closure of the engine that is named after the user", stack{inlined, loop}, true, ""},
		{"standard library under table", stack{standard, standard, table}, true, ""},
		{"standard library under state", stack{standard, weir("state/map.go"), user, loop}, true, ""},
		{"standard library under operator state", stack{standard, weir("state/operatorlist.go"), user, loop}, false, ""},
		{"codec under state", stack{avro, weir("codec/avro.go"), weir("state/map.go"), user, loop}, true, ""},
		{"user", stack{user, table}, true, "main.go:3"},
		{"example", stack{weir("examples/revenue/main.go"), table}, true, "main.go:1"},
		{"standard library under the user", stack{standard, user, table}, true, "main.go:3"},
		{"codec under the user", stack{avro, weir("codec/avro.go"), user, table}, true, "main.go:3"},
		{"user under a library of the engine", stack{user, standard, weir("agg/top.go"), loop}, true, "main.go:3"},
		{"standard library as the function of a map", stack{standard, loop}, false, "slices.go:2"},
	}
	for _, c := range cases {
		site, inEngine := blame(c.stack, c.keyed)
		if inEngine != (c.site == "") || !inEngine && site != c.site {
			t.Errorf("%s: got the site %q and inEngine %t, want the site %q", c.name, site, inEngine, c.site)
		}
	}
}

func TestPanicOfALibraryUnderTheEngineIsNotRecovered(t *testing.T) {
	defer func() {
		if recover() == nil {
			t.Error("the panic of package reflect was returned as an error of the user")
		}
	}()
	notAPointer := BadRecord{Value: 1}
	_ = callUser(func() error { return errors.New(notAPointer.content()) }, false, true)
}

func TestPanicOfALibraryUnderTheUserIsAnError(t *testing.T) {
	err := callUser(func() error { slices.Repeat([]int{1}, -1); return nil }, false, true)
	if err == nil || !strings.Contains(err.Error(), "(panicsite_test.go:") {
		t.Errorf("got %v, want an error with the user's line", err)
	}
}
