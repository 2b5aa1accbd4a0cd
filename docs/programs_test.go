//go:build long

package docs

import (
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// programs returns the Go files of the pages by path, each in a directory of
// its own; a test joins the program before it, and so does a file that begins
// with its name.
func programs(all map[string]string) map[string]string {
	files := map[string]string{}
	for page, text := range all {
		base := strings.NewReplacer("-", "", "/", "", ".md", "", ".", "").Replace(filepath.ToSlash(page))
		dir, last := "", ""
		for i, m := range fenced.FindAllStringSubmatch(text, -1) {
			name := clause.FindStringSubmatch(m[2])
			if m[1] != "go" || name == nil {
				continue
			}
			test := strings.Contains(m[2], "\nfunc Test") || strings.Contains(m[2], "\nfunc Example")
			own := fileOf.FindStringSubmatch(m[2])
			if !test && own == nil || name[1] != last {
				dir, last = fmt.Sprintf("%s%d", base, i), name[1]
			}
			file := "program.go"
			switch {
			case test:
				file = "program_test.go"
			case own != nil:
				file = own[1]
			}
			files[filepath.Join(dir, file)] = m[2]
		}
	}
	return files
}

// TestPrograms vets the programs and runs their tests in a module of its own,
// as a user's are: what is internal here is out of reach.
func TestPrograms(t *testing.T) {
	all := pages(t)
	files := programs(all)
	linked, err := filepath.Glob("jobs/testdata/*/*.go") // These programs are too long for their pages.
	if err != nil || len(linked) == 0 {
		t.Fatalf("found no programs beside the pages: %v", err)
	}
	for _, path := range linked {
		files[filepath.Join(filepath.Base(filepath.Dir(path)), filepath.Base(path))] = read(t, path)
	}
	root, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	const module = "github.com/weirstream/weir"
	gomod := read(t, "../go.mod")
	gomod = strings.Replace(gomod, "module "+module, "module example.com/programs", 1)
	files["go.mod"] = fmt.Sprintf("%s\nrequire %s v0.0.0\nreplace %s => %q\n", gomod, module, module, root)
	files["go.sum"] = read(t, "../go.sum")
	dir := stableDir(t, files)
	for _, command := range []string{"vet", "test"} {
		if out, err := goIn(dir, command, "./...").CombinedOutput(); err != nil {
			t.Errorf("go %s: %v\n%s", command, err, out)
		}
	}
	t.Run("README", func(t *testing.T) { checkReadmeJob(t, dir, all[filepath.FromSlash("../README.md")]) })
}

func goIn(dir string, args ...string) *exec.Cmd {
	cmd := exec.Command("go", args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "GOWORK=off")
	return cmd
}

// promisedOutput matches a command of a job, and the block that says what it prints.
var promisedOutput = regexp.MustCompile("(?s)`go (run \\. [^`]+)` prints:\n\n```text\n(.*?)```")

// checkReadmeJob runs the job of the README with the README's command, in the module in dir.
func checkReadmeJob(t *testing.T, dir, readme string) {
	t.Helper()
	jobs, _ := filepath.Glob(filepath.Join(dir, "README*"))
	promised := promisedOutput.FindStringSubmatch(readme)
	if len(jobs) != 1 || promised == nil {
		t.Fatalf("README.md must have one job and a command with its output, but has the jobs %q and the command %q", jobs, promised)
	}
	var stderr strings.Builder
	cmd := goIn(jobs[0], append(strings.Fields(promised[1]), "--http", "off")...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go %s: %v\n%s", promised[1], err, &stderr)
	}
	// The keys of one window have no defined order.
	if got, want := slices.Sorted(strings.Lines(string(out))), slices.Sorted(strings.Lines(promised[2])); !slices.Equal(got, want) {
		t.Errorf("go %s prints %q, but README.md has %q", promised[1], got, want)
	}
	checkModulesWithoutLSM(t, jobs[0])
}

// checkModulesWithoutLSM lists the modules that the job in dir links with the tag weir_nolsm. They are those that
// go version -m prints as dependencies, but the list needs no build.
func checkModulesWithoutLSM(t *testing.T, dir string) {
	t.Helper()
	const limit = 20 // The default build has 39.
	const format = "{{with .Module}}{{if not .Main}}{{.Path}}{{end}}{{end}}"
	out, err := goIn(dir, "list", "-tags=weir_nolsm", "-deps", "-f", format).Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	modules := slices.Compact(slices.Sorted(strings.FieldsSeq(string(out))))
	if len(modules) > limit || strings.Contains(string(out), "cockroachdb") {
		t.Errorf("with the tag weir_nolsm, the job links %d modules, want at most %d and none of Pebble's: %q",
			len(modules), limit, modules)
	}
}

// stableDir returns a directory with the files, whose path depends only on their
// content. The build cache is keyed by directory, so with a temporary directory every
// run would compile all programs again.
func stableDir(t *testing.T, files map[string]string) string {
	t.Helper()
	parent, err := os.UserCacheDir()
	if parent = filepath.Join(parent, "weir", "docs"); err != nil || os.MkdirAll(parent, 0o700) != nil {
		parent = t.TempDir()
	}
	dir := filepath.Join(parent, fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%q", files)))[:16])
	tree := fstest.MapFS{}
	for name, text := range files {
		tree[filepath.ToSlash(name)] = &fstest.MapFile{Data: []byte(text)}
	}
	// The rename is atomic. It fails if another run has created the directory.
	draft := dir + "-" + rand.Text()
	defer os.RemoveAll(draft)
	if err := os.CopyFS(draft, tree); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(draft, dir); err != nil && !errors.Is(err, fs.ErrExist) {
		t.Fatal(err)
	}
	return dir
}
