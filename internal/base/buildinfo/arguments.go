package buildinfo

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
)

// The value is computed during package initialization, because a program may change os.Args afterwards. It omits the
// path of the program, which can differ between deployments of one executable.
var commandLine = Arguments(os.Args[min(1, len(os.Args)):])

// CommandLine returns the result of Arguments for the command line with which the process has started.
func CommandLine() string { return commandLine }

// Arguments returns a checksum of the words of a command line. Snapshots store it instead of the words, which may be
// secret.
func Arguments(words []string) string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", words))
	return hex.EncodeToString(sum[:8])
}
