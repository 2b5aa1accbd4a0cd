package layout

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/fstest"
)

// The lines have the forms that apidiff prints.
func TestOnlyUnannouncedBreaksOfDocumentedNamesFail(t *testing.T) {
	dir := t.TempDir()
	err := os.CopyFS(dir, fstest.MapFS{
		"docs/guide.md": {Data: []byte("Call `kafka.Sink`, `kafka.Witness` or `kafka.Old` with `Latest()`. Hidden options abound.\n" +
			"Implement `connector.Writer`. Use `window.Weeks` and `hybrid.New`.\n")},
		"docs/example/main.go": {Data: []byte("job.Build(); rows.Get(); rows.Len(); Config{Interval: 1}; status.Restarts\n")},
		"CHANGELOG.md": {Data: []byte("# Changelog\n\n## Unreleased\n\n| `kafka.Witness`, `Status.Restarts` and `hybrid` are gone | Sink less |\n\n" +
			"## `0e1bc81a`\n\n`kafka.Old` is new.\n")},
	})
	if err != nil {
		t.Fatal(err)
	}
	const failing = `- ./connector/kafka.Sink: changed from func(string) to func(string, int)
- ./connector/kafka.Latest: removed
- ./connector/kafka.Old: removed
- ./stream.(*Job).Build: removed
- ./table.(*View[K, V]).Get: removed
- ./table.View[K, V].Len, method set of *Rows: removed
- ./checkpoint.Config.Interval: changed from int to string
- ./connector.Writer.Drain: added
- package github.com/weirstream/weir/window: removed
a line of an unknown form
`
	const passing = `- ./connector/kafka.Witness: removed
- ./runner/embedded.Status.Restarts: removed
- package github.com/weirstream/weir/connector/hybrid: removed
- ./connector/kafka.Hidden: removed
- ./connector/kafka.Sin: removed
- ./connector/file.Sink: removed
- ./stream.(*Job).Plan: removed
- ./connector.Context.Drain: added
- package github.com/weirstream/weir/unused: removed
`
	cmd := exec.CommandContext(t.Context(), "../../../scripts/unannounced-breaks.sh", dir+"/docs", dir+"/CHANGELOG.md")
	cmd.Stdin = strings.NewReader(passing + failing)
	if got, err := cmd.CombinedOutput(); err != nil || string(got) != failing {
		t.Errorf("the script ended with %v and printed\n%s\nwant\n%s", err, got, failing)
	}
}
