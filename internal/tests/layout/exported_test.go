package layout

import (
	"go/ast"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/weirstream/weir/internal/testutil/goldenlist"
)

// declaration is a name at package level, a method or a field.
type declaration struct {
	file *ast.File
	// owner is the type of a method or a field.
	owner, name string
	doc         string
	embedded    bool
	signature   []ast.Node
}

// typeName returns T for *T, T[X] and pkg.T.
func typeName(e ast.Expr) string {
	for n := range ast.Preorder(e) {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			return n.Sel.Name
		case *ast.Ident:
			return n.Name
		}
	}
	return ""
}

func declarationsOf(file *ast.File) (all []declaration) {
	for _, decl := range file.Decls {
		if f, ok := decl.(*ast.FuncDecl); ok {
			d := declaration{file: file, name: f.Name.Name, doc: f.Doc.Text(), signature: []ast.Node{f.Type}}
			if f.Recv != nil {
				d.owner = typeName(f.Recv.List[0].Type)
			}
			all = append(all, d)
			continue
		}
		group := decl.(*ast.GenDecl)
		for _, spec := range group.Specs {
			switch s := spec.(type) {
			case *ast.TypeSpec:
				all = append(all, typeAndMembers(file, s, group.Doc.Text())...)
			case *ast.ValueSpec:
				for i, name := range s.Names {
					d := declaration{file: file, name: name.Name, doc: group.Doc.Text() + s.Doc.Text() + s.Comment.Text()}
					if s.Type != nil {
						d.signature = []ast.Node{s.Type}
					} else if i < len(s.Values) && !strings.HasPrefix(d.name, "Err") {
						d.signature = []ast.Node{s.Values[i]} // The value determines the type.
					}
					all = append(all, d)
				}
			}
		}
	}
	return all
}

func typeAndMembers(file *ast.File, s *ast.TypeSpec, groupDoc string) (all []declaration) {
	d := declaration{file: file, name: s.Name.Name, doc: groupDoc + s.Doc.Text()}
	if s.TypeParams != nil {
		d.signature = append(d.signature, s.TypeParams)
	}
	var members []*ast.Field
	switch t := s.Type.(type) {
	case *ast.StructType:
		members = t.Fields.List
	case *ast.InterfaceType:
		members = t.Methods.List
	default:
		d.signature = append(d.signature, t)
	}
	for _, f := range members {
		m := declaration{file, d.name, typeName(f.Type), f.Doc.Text() + f.Comment.Text(), f.Names == nil, []ast.Node{f.Type}}
		if m.embedded {
			all = append(all, m)
		}
		for _, name := range f.Names {
			m.name = name.Name
			all = append(all, m)
		}
	}
	return append(all, d)
}

func isInternal(pkg string) bool { return strings.Contains("/"+pkg+"/", "/internal/") }

func (d declaration) mentionsInternal() bool {
	var internal []string
	for _, spec := range d.file.Imports {
		switch pkg := strings.Trim(spec.Path.Value, `"`); {
		case !isInternal(pkg):
		case spec.Name != nil:
			internal = append(internal, spec.Name.Name)
		default:
			internal = append(internal, path.Base(pkg))
		}
	}
	for _, part := range d.signature {
		for n := range ast.Preorder(part) {
			if s, ok := n.(*ast.SelectorExpr); ok && slices.Contains(internal, typeName(s.X)) {
				return true
			}
		}
	}
	return false
}

func (d declaration) deprecated() bool { return strings.Contains("\n"+d.doc, "\nDeprecated:") }

// exported returns the names of the matching declarations that users can reach, including the
// members that an exported type inherits from an unexported type.
func (s sources) exported(matches func(declaration) bool) (names []string) {
	for pkg, files := range s {
		byOwner := map[string][]declaration{}
		for _, file := range files {
			if !isInternal(pkg) && file.Name.Name != "main" {
				for _, d := range declarationsOf(file) {
					byOwner[d.owner] = append(byOwner[d.owner], d)
				}
			}
		}
		var visit func(prefix string, owners ...string)
		visit = func(prefix string, owners ...string) {
			for _, d := range byOwner[owners[len(owners)-1]] {
				name, exported := prefix+"."+d.name, ast.IsExported(d.name)
				if exported && matches(d) {
					names = append(names, name)
				}
				if exported && d.owner == "" {
					visit(name, d.name)
				} else if !exported && d.embedded && !slices.Contains(owners, d.name) {
					visit(prefix, append(owners, d.name)...)
				}
			}
		}
		visit(pkg, "")
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func TestNoNewSignatureMentionsAnInternalType(t *testing.T) {
	wantListed(t, moduleSources(t).exported(declaration.mentionsInternal), goldenlist.Lines(t, "internal-types.txt"), "testdata/internal-types.txt",
		"a new exported name must not mention an internal package; declare it with a public type, or move it to an internal package")
}

// A name that has no use for jobs is deleted, with its upgrade step in the changelog if the user docs have shown it.
func TestNoNameIsDeprecated(t *testing.T) {
	if names := moduleSources(t).exported(declaration.deprecated); names != nil {
		t.Errorf("these names are deprecated: %v", names)
	}
}

func TestEveryKindOfDeclarationIsChecked(t *testing.T) {
	file := &fstest.MapFile{Data: []byte(`package p
import (
	"m/internal/x"
	y "m/p/internal/z"
)
func Func(func() []y.T)
func Body() { x.F() }
func hidden(x.T)
type Alias = x.T
type Generic[T x.C] struct{}
func (*Generic[T]) Method() x.T
type Interface interface{ Method(x.T) }
type Struct struct {
	// Deprecated: Use nothing.
	Field, hidden x.T
	*x.Embedded
	base
}
type base struct{ *base }
func (base) Promoted(x.T)
var Var = x.T{}
// Deprecated: Use nothing.
const (
	Typed int = x.N
)`)}
	s, err := parseSources(fstest.MapFS{"p/p.go": file, "p/internal/p.go": file})
	if err != nil {
		t.Fatal(err)
	}
	want := strings.Fields("p.Alias p.Func p.Generic p.Generic.Method p.Interface.Method p.Struct.Embedded p.Struct.Field p.Struct.Promoted p.Var")
	if got := s.exported(declaration.mentionsInternal); !slices.Equal(got, want) {
		t.Errorf("the names with internal types are %v, want %v", got, want)
	}
	if got, want := s.exported(declaration.deprecated), []string{"p.Struct.Field", "p.Typed"}; !slices.Equal(got, want) {
		t.Errorf("the deprecated names are %v, want %v", got, want)
	}
}
