package buildinfo

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"os"
	"runtime"
	"sync"
)

// Executable returns a checksum of the running executable. If the file cannot be read, the result is random, so
// that the process differs from every other. Only the first call reads the file.
func Executable() string { return executable() }

// The build id would be cheaper to read, but linker flags can set it to a constant.
var executable = sync.OnceValue(func() string {
	path := "/proc/self/exe" // This is the running file, even if a deployment has replaced it.
	if runtime.GOOS != "linux" {
		path, _ = os.Executable() // After an error, the path is empty and cannot be opened.
	}
	return checksumOrRandom(path)
})

func checksumOrRandom(path string) string {
	f, err := os.Open(path)
	if err != nil {
		return rand.Text()
	}
	defer f.Close()
	h := sha256.New()
	if _, err := io.Copy(h, f); err != nil {
		return rand.Text()
	}
	return hex.EncodeToString(h.Sum(nil)[:16])
}
