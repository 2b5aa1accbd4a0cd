package command

import (
	"fmt"
	"runtime"
	"testing"
)

// A test binary has no module version. scripts/check-install.sh checks installed binaries.
func TestVersion(t *testing.T) {
	line := fmt.Sprintf("weir (devel) %s %s/%s\nstorages: file\n", runtime.Version(), runtime.GOOS, runtime.GOARCH)
	weir(t, "", "version").want(t, exitDone, line)
	weir(t, "", "--version").want(t, exitDone, line)
	weir(t, "", "version", "--output", "json").want(t, exitDone, `"weir": "(devel)"`, `"file"`)
	weir(t, "", "version", "extra").want(t, exitUsage, `unexpected argument "extra"`)
}
