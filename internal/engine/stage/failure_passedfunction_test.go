package stage

import (
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"runtime"
	"strings"
	"testing"
)

func TestNoCallOfTheEngineIsTakenForAPassedFunction(t *testing.T) {
	module := os.DirFS("../../..")
	for _, folder := range callerFolders {
		err := fs.WalkDir(module, path.Clean(folder), func(file string, _ fs.DirEntry, err error) error {
			if err != nil || path.Ext(file) != ".go" || !isCallerFile(file) {
				return err
			}
			source, err := fs.ReadFile(module, file)
			if err == nil {
				checkOwnCalls(t, file, string(source))
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

func checkOwnCalls(t *testing.T, file, source string) {
	parsed, err := parser.ParseFile(token.NewFileSet(), file, source, parser.ImportsOnly)
	if err != nil {
		t.Fatal(err)
	}
	for _, spec := range parsed.Imports {
		imported := strings.Trim(spec.Path.Value, `"`)
		callee := runtime.Frame{Function: imported + ".F", File: standardRoot() + imported + "/f.go"}
		if strings.Contains(imported, ".") {
			callee.File = "/modules/" + imported + "/f.go"
		}
		if callsPassedFunction(runtime.Frame{File: moduleRoot() + file}, callee) {
			t.Errorf("%s imports %s; add the package to ownPackages or ownModules", file, imported)
		}
	}
	asCall := strings.NewReplacer("[", "(", "bigEndian", "BigEndian")
	for _, function := range unusedFunctions {
		if path.Base(file) != "failure_passedfunction.go" && strings.Contains(source, asCall.Replace(path.Base(function))) {
			t.Errorf("%s calls %s, whose panic would be taken for a bad record; avoid the call", file, function)
		}
	}
}
