package layout

import (
	"go/ast"
	"maps"
	"slices"
	"testing"
)

// untyped is the reason of the packages that need unsafe only for package erased.
const untyped = "handles records without their type; see docs/internals/generic-code.md"

// unsafeUsers has the reason of each package that may import unsafe.
var unsafeUsers = map[string]string{
	"agg":                               "uses accumulators in place in state memory",
	"codec":                             "passes values to plans without moving them to the heap",
	"connector/filesink":                "reads CSV cells by offset; with reflection, BenchmarkCSV takes 1.12 times as long",
	"connector/kafka":                   "passes elements to cores without their type, and StringKey promises not to copy the key",
	"connector/splitreader":             "passes batches and outputs to a core without the type of their records",
	"internal/encoding/avroplan":        "reads and writes fields by offset at every access to state",
	"internal/encoding/fixed":           "copies pointer-free values to and from state memory",
	"internal/encoding/jsonplan":        "reads and writes the fields of every JSON record by offset",
	"internal/encoding/wire":            "encodes the records that pass between processes, including unexported fields",
	"internal/engine/stage":             "scatters the records of a keyed edge in a loop that must fit into registers",
	"internal/gotype/alias":             "compares the addresses of accumulators",
	"internal/gotype/identical":         "compares the rows of tables by field offsets",
	"internal/gotype/tiebreak":          "compares records by field offsets within rankings",
	"internal/gotype/typewalk":          "gives the plans access to slices and maps",
	"internal/operator":                 "holds the addresses of a batch's entries in state memory",
	"internal/operator/windows/pane":    "stores slices of windows in state memory",
	"internal/operator/recordlog":       "stores a log of records in state memory",
	"internal/operator/timeline":        "stores a tree of records in state memory",
	"internal/operator/windows/general": "stores windows in state memory",
	"internal/state/accformat":          "encodes the scores of rankings without a type parameter",
	"internal/state/cell":               "lays out values, lists and maps in state memory",
	"internal/state/entry":              "defines the fields of an entry in state memory",
	"internal/state/rowloss":            "checks the rows of tables, which have no type parameter",
	"internal/state/hashmap":            "stores the entries of map states in the arena",
	"internal/state/heap":               "stores its hash tables in state memory",
	"internal/state/keygroup":           "hashes the key of every record by field offsets",
	"internal/state/sequence":           "keeps its nodes in the arena",
	"internal/state/spill":              "keeps the heads of collections in entries",
	"internal/state/memory":             "maps state memory outside the Go heap",
	"state":                             "reads and writes typed values in state memory",
	"stream":                            "passes typed records and accumulators to the untyped code of the engine",

	"internal/engine/graph":         untyped,
	"internal/engine/liveread":      untyped,
	"internal/gotype/erased":        untyped,
	"internal/operator/async":       untyped,
	"internal/operator/declare":     untyped,
	"internal/operator/dedupe":      untyped,
	"internal/operator/endpoint":    untyped,
	"internal/operator/function":    untyped,
	"internal/operator/join":        untyped,
	"internal/operator/patterns":    untyped,
	"internal/operator/running":     untyped,
	"internal/operator/windows":     untyped,
	"internal/state/anycodec":       untyped,
	"internal/testutil/backendtest": untyped,
	"internal/operator/tables":      untyped,
	"internal/state/retract":        untyped,
	"table":                         untyped,

	"connector/postgres":                  "reads columns by offset; with reflection, BenchmarkAppendRow takes 1.6 times as long",
	"connector/postgres/internal/column":  "encodes those columns",
	"connector/postgres/internal/logical": "writes the columns of each row into an edit by offset",
}

// tagReaders has the reason of each package that may read struct tags.
var tagReaders = map[string]string{
	"codec":                       "defines the meaning of the tags json and avro",
	"connector/file":              "decides whether a struct is one CSV value, and quotes a wrong tag",
	"connector/file/parquet":      "follows the tag options of parquet-go",
	"connector/internal/avroread": "reads the aliases and defaults of the tag avro",
	"connector/internal/columns":  "lists the columns of a struct for all connectors",
	"internal/encoding/avroplan":  "follows the rules of the Avro library",
	"internal/encoding/exact":     "decides which fields state stores",
	"internal/encoding/schema":    "adds aliases and defaults to a stored schema",
	"internal/gotype/jsonfields":  "lists fields by the rules of encoding/json",
	"internal/gotype/marshaler":   "finds the fields that a codec would lose",
	"internal/gotype/tiebreak":    "ignores the fields that state does not store",
	"internal/operator/patterns":  "finds the records that may come out of state changed",
	"internal/server/sampling":    "recognizes the fields of Protobuf messages, and shows unexported fields beside JSON names",
	"internal/state/rowloss":      "finds the fields of a row that JSON loses",

	"connector/postgres/internal/column":  "ignores excluded fields when it checks a promoted method",
	"connector/postgres/internal/logical": "lists the members of a JSON column that a struct takes",
}

func importsUnsafe(n ast.Node) bool {
	spec, ok := n.(*ast.ImportSpec)
	return ok && spec.Path.Value == `"unsafe"`
}

// readsTag matches x.Tag.Get, x.Tag.Lookup and reflect.StructTag.
func readsTag(n ast.Node) bool {
	selects := func(n ast.Node, names ...string) bool {
		s, ok := n.(*ast.SelectorExpr)
		return ok && slices.Contains(names, s.Sel.Name)
	}
	return selects(n, "StructTag") || selects(n, "Get", "Lookup") && selects(n.(*ast.SelectorExpr).X, "Tag")
}

func withReason(reasons map[string]string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(reasons)), func(pkg string) bool { return reasons[pkg] == "" })
}

func TestOnlyListedPackagesImportUnsafe(t *testing.T) {
	wantListed(t, moduleSources(t).packagesWith(importsUnsafe), withReason(unsafeUsers), "unsafeUsers",
		"remove its import of unsafe, or show the gain with a benchmark and add the reason")
}

func TestOnlyListedPackagesReadStructTags(t *testing.T) {
	wantListed(t, moduleSources(t).packagesWith(readsTag), withReason(tagReaders), "tagReaders",
		"use connector/internal/columns instead of reading struct tags, or add the reason")
}
