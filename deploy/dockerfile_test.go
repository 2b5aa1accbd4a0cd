package deploy

import (
	"go/version"
	"regexp"
	"testing"
)

// "go mod init" writes its own version to go.mod, and the image golang refuses a module that needs a newer Go.
func TestDockerfileUsesTheNewestSupportedGo(t *testing.T) {
	goVersion := func(path, pattern string) string {
		t.Helper()
		match := regexp.MustCompile(pattern).FindStringSubmatch(read(t, path))
		if match == nil {
			t.Fatalf("%s does not match %s", path, pattern)
		}
		return "go" + match[1]
	}
	supported := goVersion("../docs/start/install.md", `is tested with .*(1\.\d+)\.`)
	used := goVersion("Dockerfile", `(?m)^ARG GO=(\S+)\s+FROM golang:\$GO `)
	if version.Compare(used, supported) < 0 {
		t.Errorf("the Dockerfile uses %s, which cannot build a module of %s", used, supported)
	}
	if stated := goVersion("../docs/operate/deploy.md", `The build uses Go (1\.\d+)`); stated != used {
		t.Errorf("the Dockerfile uses %s, but the guide names %s", used, stated)
	}
}
