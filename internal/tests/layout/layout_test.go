// Package layout tests the architecture: which package may import which, which modules a user of
// stream depends on, and which packages may import a heavy dependency.
package layout

import (
	_ "embed"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/weirstream/weir"

//go:embed layers.txt
var layers string

// layer returns the line of layers.txt that lists a package, or 0 if no line does.
func layer(pkg string) int {
	found, longest := 0, 0
	for i, line := range strings.Split(layers, "\n") {
		if strings.HasPrefix(line, "#") {
			continue
		}
		for _, name := range strings.Fields(line) {
			if len(name) > longest && strings.HasPrefix(pkg+"/./", name+"/") {
				found, longest = i+1, len(name)
			}
		}
	}
	return found
}

func TestEachLayerListsItsPackages(t *testing.T) {
	internal := os.DirFS("../..")
	for _, p := range modulePackages(t).own() {
		pkg, ok := strings.CutPrefix(p.folder(), "internal/")
		if !ok {
			continue
		}
		folder, name, _ := strings.Cut(pkg, "/")
		doc, err := fs.ReadFile(internal, folder+"/doc.go")
		if err != nil {
			t.Fatal(err)
		}
		if name != "" && !strings.Contains(name, "/") && !strings.Contains(string(doc), "//   - "+name+": ") {
			t.Errorf("internal/%s/doc.go does not list the package %s", folder, name)
		}
	}
}

func TestImportsPointDown(t *testing.T) {
	for _, p := range modulePackages(t).own() {
		pkg := p.folder()
		at := layer(pkg)
		if at == 0 {
			t.Errorf("package %s is not in a layer of layers.txt: move it into a layer", pkg)
			continue
		}
		for _, imp := range p.Imports {
			dep, ok := strings.CutPrefix(imp, module+"/")
			if ok && layer(dep) > at {
				t.Errorf("%s imports %s, which is in a higher layer of layers.txt", pkg, dep)
			}
		}
	}
}

// go install refuses a module with a replace directive, and a nested module could only
// require an older commit of Weir. See docs/internals/adr/0016-one-module.md.
func TestModuleIsInstallable(t *testing.T) {
	root := os.DirFS("../../..")
	gomod, err := fs.ReadFile(root, "go.mod")
	if err != nil {
		t.Fatal(err)
	}
	if directive := regexp.MustCompile(`(?m)^(replace|exclude)\b.*`).Find(gomod); directive != nil {
		t.Errorf("go.mod has %q, which makes go install fail", directive)
	}
	err = fs.WalkDir(root, ".", func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && path != "." && strings.HasPrefix(d.Name(), ".") {
			return fs.SkipDir
		}
		if strings.HasSuffix(path, "/go.mod") && path != "bench/go.mod" && path != "internal/tests/thirdparty/go.mod" {
			t.Errorf("%s starts a nested module, which users cannot install", path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// Users inherit every requirement of go.mod, including those that only tests need.
func TestNoRequirementServesOnlyTests(t *testing.T) {
	all := modulePackages(t)
	used := all.needed(all.own()...).modules()
	for m, direct := range all.modules() {
		if direct && !used[m] {
			t.Errorf("only tests need %s: move them to internal/tests/thirdparty", m)
		}
	}
}

// streamModules are the modules that a program which imports only stream
// compiles in.
var streamModules = []string{
	"github.com/goccy/go-json",
	"github.com/klauspost/compress",
	"github.com/klauspost/cpuid/v2",
	"github.com/twmb/avro",
	"github.com/zeebo/xxh3",
	"golang.org/x/sync",
	"golang.org/x/sys",
	"google.golang.org/protobuf",
}

func TestModulesOfAStreamUser(t *testing.T) {
	all := modulePackages(t)
	for m := range all.needed(all.in(t, "stream")).modules() {
		if !slices.Contains(streamModules, m) {
			t.Errorf("a user of stream now pulls in %s: keep it out, or add it to streamModules knowingly", m)
		}
	}
}

func TestAJobWithoutProtobufCompilesNoCodecForIt(t *testing.T) {
	all := modulePackages(t)
	for pkg := range all.needed(all.in(t, "runner"), all.in(t, "streamtest")) {
		if pkg == module+"/codec/protobuf" || strings.Contains(pkg, "vtprotobuf") {
			t.Errorf("every job imports %s", pkg)
		}
	}
}

// Operators reach keyed state only through internal/operator.
func TestStreamImportsNoBackend(t *testing.T) {
	for _, imp := range modulePackages(t).in(t, "stream").Imports {
		if imp == module+"/internal/state/heap" || imp == module+"/internal/state/lsm" {
			t.Errorf("stream imports %s: add what it needs to internal/operator", imp)
		}
	}
}

// A program downloads and links the client of a storage only if it imports that storage.
func TestStoragesAreImportedOnlyByTheLargeTool(t *testing.T) {
	for _, p := range modulePackages(t).own() {
		pkg := p.folder()
		if strings.HasPrefix(pkg, "storage/") || pkg == "cmd/weir/storages/weir" || pkg == "internal/tests/killmatrix" || pkg == "deploy/example" { // No package imports the last three.
			continue
		}
		// Tests count too: go mod tidy downloads what the tests of imported packages need.
		for _, imp := range slices.Concat(p.Imports, p.TestImports, p.XTestImports) {
			if strings.HasPrefix(imp, module+"/storage/") {
				t.Errorf("%s or its tests import %s, which adds a cloud SDK to every job that uses it", pkg, imp)
			}
		}
	}
}

// heavy lists the only packages that may import each heavy dependency, apart from tests, examples
// and bench.
var heavy = map[string][]string{
	"github.com/twmb/franz-go":            {"connector/kafka", "connector/kafka/internal/client", "connector/kafka/internal/fetch", "connector/kafka/registry", "connector/kafka/registry/internal/payload", "connector/kafka/registry/protoschema", "internal/devbroker"},
	"github.com/nats-io":                  {"connector/jetstream", "internal/testutil/natstest"},
	"github.com/twmb/avro":                {"codec", "internal/encoding/avrotype", "connector/internal/avroread", "connector/file/avro", "connector/kafka/registry"},
	"go.yaml.in/yaml/v3":                  {"internal/control/config"},
	"github.com/zeebo/xxh3":               {"internal/state/keygroup", "agg"},
	"github.com/klauspost/compress":       {"internal/state/snapshot", "connector/internal/segmentlog", "connector/file", "connector/filesink", "connector/file/avro", "connector/file/parquet"},
	"github.com/parquet-go/parquet-go":    {"connector/file/parquet", "cmd/weir/internal/command"},
	"github.com/prometheus/client_golang": {"internal/host/local", "runner"},
	"google.golang.org/protobuf":          {"codec/protobuf", "connector/kafka/registry/protoschema", "internal/encoding/messagejson", "internal/encoding/protoshape", "internal/gotype/typewalk", "internal/server/sampling", "internal/control/setaside", "internal/testutil/prototest", "internal/testutil/prototest/trippb"},
	"github.com/bufbuild/protocompile":    {"connector/kafka/registry/protoschema", "internal/testutil/prototest"},
	"github.com/jackc":                    {"connector/postgres", "connector/postgres/internal/catalog", "connector/postgres/internal/client", "connector/postgres/internal/column", "connector/postgres/internal/logical"},
	"github.com/spf13":                    {"cmd/weir/internal/command"},
	"golang.org/x/term":                   {"runner", "cmd/weir/internal/command"},
	"github.com/cockroachdb/pebble":       {"internal/state/lsm"},
	module + "/internal/state/lsm":        {"internal/state/ondisk"},
	"github.com/tidwall/btree":            {"internal/state/ordered/memtree"},
	"github.com/aws":                      {"storage/s3"},
	"github.com/Azure":                    {"storage/azure"},
	"cloud.google.com":                    {"storage/gcs"},
	"google.golang.org/api":               {"storage/gcs"},
	"github.com/colinmarc/hdfs":           {"storage/hdfs"},
	"gocloud.dev":                         {"storage/internal/bucket", "storage/azure", "storage/gcs", "storage/s3"},
}

func TestHeavyDependenciesHaveOneImporter(t *testing.T) {
	for _, p := range modulePackages(t).own() {
		pkg := p.folder()
		if strings.HasPrefix(pkg, "examples/") || pkg == "internal/tests/killmatrix" || pkg == "internal/testutil/testjob" {
			continue
		}
		for _, imp := range p.Imports {
			for dep, owners := range heavy {
				if (imp == dep || strings.HasPrefix(imp, dep+"/")) && !slices.Contains(owners, pkg) {
					t.Errorf("%s imports %s; only %v may", pkg, imp, owners)
				}
			}
		}
	}
}
