package layout

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/weirstream/weir/internal/state/snapshot"
)

func releasedCommits(t *testing.T) []string {
	t.Helper()
	list, err := os.ReadFile("../../../scripts/releases.txt")
	if err != nil {
		t.Fatal(err)
	}
	return strings.Fields(string(list))
}

// A release recognizes the snapshots of later releases only by this number.
func TestSnapshotsRecordTheNextRelease(t *testing.T) {
	if released := len(releasedCommits(t)); snapshot.Release != released+1 {
		t.Errorf("scripts/releases.txt lists %d releases, but snapshot.Release is %d: set it to %d", released, snapshot.Release, released+1)
	}
}

// mayKnowReleases reports whether a file is a place for the readers of old data, or a part of the tests.
func mayKnowReleases(name string) bool {
	isUpgrade := name == "internal/state/snapshot/upgrade.go" || name == "internal/engine/worker/upgrade.go"
	return isUpgrade || strings.HasPrefix(path.Base(name), "legacy") || strings.HasPrefix(name, "internal/tests/")
}

// isReleaseNumber matches Release and x.Release. The constant of package frame is a kind of message.
func isReleaseNumber(e ast.Expr) bool {
	text := types.ExprString(e)
	return text == "Release" || (selects(e, "Release") && text != "frame.Release")
}

// testsRelease matches an operator, a switch and the usual functions that compare the number of a release.
func testsRelease(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.BinaryExpr:
		return isReleaseNumber(n.X) || isReleaseNumber(n.Y)
	case *ast.SwitchStmt:
		return n.Tag != nil && isReleaseNumber(n.Tag)
	case *ast.CallExpr:
		compares := slices.Contains([]string{"min", "max", "cmp.Compare", "cmp.Less", "slices.Contains"}, types.ExprString(n.Fun))
		return compares && slices.ContainsFunc(n.Args, isReleaseNumber)
	}
	return false
}

// shortCommit is the length of the shortest name that Git gives a commit.
const shortCommit = 7

// strayReaders returns the files that test a release or name one of the commits, and are not meant to.
func strayReaders(t *testing.T, root fs.FS, commits []string) (names []string) {
	t.Helper()
	err := walkSources(root, func(name string, text []byte) error {
		if mayKnowReleases(name) {
			return nil
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		found := slices.ContainsFunc(commits, func(commit string) bool { return bytes.Contains(text, []byte(commit[:shortCommit])) })
		for n := range ast.Preorder(file) {
			found = found || testsRelease(n)
		}
		if found {
			names = append(names, name)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
}

func TestOnlyTheReadersOfOldDataKnowReleases(t *testing.T) {
	for _, name := range strayReaders(t, os.DirFS("../../.."), releasedCommits(t)) {
		t.Errorf("%s tests a release number or names a released commit: move that code to upgrade.go of package snapshot or worker, "+
			"or to a file named legacy*.go, and move the history in a comment to docs/internals/format", name)
	}
}

func TestStrayReadersAreFound(t *testing.T) {
	root := fstest.MapFS{}
	for name, code := range map[string]string{
		"a/comment.go":                       "// It is empty up to 0123abc.",
		"a/literal.go":                       `var old = m.Weir == "0123abcd"`,
		"a/max.go":                           "var n = max(m.Release, 9)",
		"a/operator.go":                      "var old = m.Release < 9",
		"a/switch.go":                        "func f() { switch m.Release {} }",
		"a/upgrade.go":                       "var later = n > Release",
		"a/legacy_rows.go":                   "var old = m.Release < 9 // 0123abc",
		"a/writer.go":                        "func f() { m.Release = snapshot.Release; run(lock.Release); _ = kind == frame.Release }",
		"internal/state/snapshot/upgrade.go": "var old = m.Release < 9",
	} {
		root[name] = &fstest.MapFile{Data: []byte("package a\n" + code)}
	}
	want := []string{"a/comment.go", "a/literal.go", "a/max.go", "a/operator.go", "a/switch.go", "a/upgrade.go"}
	if got := strayReaders(t, root, []string{"0123abcdef"}); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
