package layout

import (
	"go/ast"
	"go/types"
	"maps"
	"slices"
	"testing"
)

// rawUsers has the reason of each package that may convert between a raw pointer and an erased.Ref, an erased.Slice or
// an entry.Ptr. These packages may also import unsafe.
var rawUsers = map[string]string{
	"codec":                              "passes values to plans without moving them to the heap",
	"connector/postgres/internal/column": "encodes the elements of arrays, and defined types as their underlying types",
	"internal/encoding/avroplan":         "reads and writes fields by offset at every access to state",
	"internal/encoding/fixed":            "copies pointer-free values to and from state memory",
	"internal/encoding/jsonplan":         "reads and writes the fields of every JSON record by offset",
	"internal/encoding/wire":             "encodes the records that pass between processes, including unexported fields",
	"internal/engine/stage":              "scatters the records of a keyed edge in a loop that must fit into registers",
	"internal/gotype/erased":             "implements the checked references",
	"internal/gotype/identical":          "compares the rows of tables by field offsets",
	"internal/gotype/tiebreak":           "compares records by field offsets within rankings",
	"internal/gotype/typewalk":           "gives the plans access to slices and maps",
	"internal/operator":                  "prefetches the records of a batch, and reads string keys in place",
	"internal/operator/windows":          "uses accumulators in place in state memory",
	"internal/operator/windows/pane":     "stores slices of windows in state memory",
	"internal/state/cell":                "lays out values, lists and maps in state memory",
	"internal/state/heap":                "stores its hash tables in state memory",
	"internal/state/keygroup":            "hashes the key of every record by field offsets",
}

// unsafeUsers has the reason of each further package that may import unsafe.
var unsafeUsers = map[string]string{
	"connector/kafka":                     "promises that StringKey does not copy the key",
	"connector/postgres/internal/logical": "writes the columns of each row into an edit by offset",
	"internal/gotype/alias":               "compares the addresses of accumulators",
	"internal/operator/join":              "stores the index of its logs in state memory",
	"internal/operator/recordlog":         "stores a log of records in state memory",
	"internal/operator/tables":            "looks up the distinct value of each row as a string without a copy",
	"internal/operator/timeline":          "stores a tree of records in state memory",
	"internal/operator/windows/general":   "stores windows in state memory",
	"internal/state/entry":                "defines the fields of an entry in state memory",
	"internal/state/hashmap":              "stores the entries of map states in the arena",
	"internal/state/memory":               "maps state memory outside the Go heap",
	"internal/state/sequence":             "keeps its nodes in the arena",
	"internal/state/spill":                "keeps the heads of collections in entries",
	"state":                               "reads and writes typed values in state memory",
}

// borrowers has the reason of each package that may hide an address from the compiler.
var borrowers = map[string]string{
	"agg":                        "passes values to codecs and results to aggregators without an allocation",
	"codec":                      "keeps values on the stack although its fallback uses reflection",
	"internal/encoding/avroplan": "keeps values on the stack although it uses reflection",
	"internal/encoding/jsonplan": "keeps values on the stack although it uses reflection",
	"internal/engine/stage":      "normalizes a key on an edge that all subtasks share",
	"internal/gotype/typewalk":   "gives the plans a reflect.Value of a variable on the stack",
	"internal/state/cell":        "passes the keys of maps to codecs without an allocation",
	"state":                      "passes the values of handles to cells without an allocation",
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

// selects matches x.NAME for each of the names.
func selects(n ast.Node, names ...string) bool {
	s, ok := n.(*ast.SelectorExpr)
	return ok && slices.Contains(names, s.Sel.Name)
}

// convertsRaw matches the functions of package erased with Raw in their names, and conversions to entry.Ptr. A
// raw pointer can be converted to any other without an import of unsafe.
func convertsRaw(n ast.Node) bool {
	if call, ok := n.(*ast.CallExpr); ok && len(call.Args) == 1 {
		return selects(call.Fun, "Raw") || types.ExprString(call.Fun) == "entry.Ptr"
	}
	return selects(n, "FromRaw", "RawSlice", "RawFirst", "SetRawFirst", "RawMapLen", "BorrowRaw")
}

// readsTag matches x.Tag.Get, x.Tag.Lookup and reflect.StructTag.
func readsTag(n ast.Node) bool {
	return selects(n, "StructTag") || selects(n, "Get", "Lookup") && selects(n.(*ast.SelectorExpr).X, "Tag")
}

func withReason(reasons map[string]string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(reasons)), func(pkg string) bool { return reasons[pkg] == "" })
}

func TestOnlyListedPackagesImportUnsafe(t *testing.T) {
	wantListed(t, moduleSources(t).packagesWith(importsUnsafe), slices.Concat(withReason(rawUsers), withReason(unsafeUsers)), "unsafeUsers",
		"use package erased instead of unsafe, or show the gain with a benchmark and add the reason")
}

func TestOnlyListedPackagesConvertRawPointers(t *testing.T) {
	wantListed(t, moduleSources(t).packagesWith(convertsRaw), withReason(rawUsers), "rawUsers",
		"use erased.As, erased.Field or erased.Type, which check the types")
}

func TestOnlyListedPackagesBorrow(t *testing.T) {
	borrows := func(n ast.Node) bool { return selects(n, "Borrow", "BorrowRaw") }
	wantListed(t, moduleSources(t).packagesWith(borrows), withReason(borrowers), "borrowers",
		"let the operator own the variable; see erased.Type.NewPadded")
}

func TestOnlyListedPackagesReadStructTags(t *testing.T) {
	wantListed(t, moduleSources(t).packagesWith(readsTag), withReason(tagReaders), "tagReaders",
		"use connector/internal/columns instead of reading struct tags, or add the reason")
}
