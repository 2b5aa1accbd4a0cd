package layout

import (
	"go/doc/comment"
	"slices"
	"strings"
	"testing"
)

// The comment of the root package is the overview of the API.
func TestOverviewLinksToTwentyNamesThatExist(t *testing.T) {
	s := moduleSources(t)
	if files := s["."]; len(files) != 1 || len(files[0].Decls) > 0 {
		t.Fatal("the root package must be only doc.go, without imports or declarations")
	}
	current := s.exported(func(declaration) bool { return true })
	names := map[string]bool{}
	for _, text := range textsOf(new(comment.Parser).Parse(s["."][0].Doc.Text()).Content) {
		switch text := text.(type) {
		case comment.Plain:
			if strings.ContainsAny(string(text), "[]") {
				t.Errorf("doc.go has brackets that are not a link in %q: write the full import path", text)
			}
		case *comment.DocLink:
			pkg, ours := strings.CutPrefix(text.ImportPath, module+"/")
			if !ours || s[pkg] == nil || isInternal(pkg) {
				t.Errorf("doc.go links to %s, which is not a public package of Weir", text.ImportPath)
			} else if text.Name != "" {
				names[pkg+"."+text.Name] = true
			}
		}
	}
	for name := range names {
		if !slices.Contains(current, name) {
			t.Errorf("doc.go links to %s, which does not exist", name)
		}
	}
	if len(names) != 20 {
		t.Errorf("doc.go links to %d names, but it and README.md promise twenty", len(names))
	}
}

// textsOf returns the pieces of all paragraphs, including those in lists.
func textsOf(blocks []comment.Block) (texts []comment.Text) {
	for _, block := range blocks {
		switch block := block.(type) {
		case *comment.Paragraph:
			texts = append(texts, block.Text...)
		case *comment.List:
			for _, item := range block.Items {
				texts = append(texts, textsOf(item.Content)...)
			}
		}
	}
	return texts
}
