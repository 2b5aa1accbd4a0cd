package storagetest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// Server is a real server that a script of the project has started, in a
// directory of its own.
type Server struct {
	// Address is its host and port.
	Address string
	dir     string
	script  string
	names   atomic.Int32
}

// NewServer returns the server that scripts/NAME/NAME.sh started in the directory named by the
// environment variable. It skips the test if the variable is not set.
func NewServer(t *testing.T, name, variable string) *Server {
	t.Helper()
	script, dir := filepath.Join("scripts", name, name+".sh"), os.Getenv(variable)
	if dir == "" {
		t.Skipf("%s is not set: start a server with %s start DIR, and set %[1]s=DIR", variable, script)
	}
	port, err := os.ReadFile(filepath.Join(dir, "port"))
	if err != nil {
		t.Fatal(err)
	}
	return &Server{Address: "127.0.0.1:" + strings.TrimSpace(string(port)), dir: dir, script: findUpward(t, script)}
}

// findUpward finds a file of the project by searching the test's directory and its ancestors.
func findUpward(t *testing.T, name string) string {
	t.Helper()
	for range 8 {
		if _, err := os.Stat(name); err == nil {
			return name
		}
		name = filepath.Join("..", name)
	}
	t.Fatal("there is no ", name)
	return ""
}

// Unused returns a name that is not yet used on the server.
func (s *Server) Unused() string {
	return fmt.Sprintf("t%d-%d", time.Now().UnixNano(), s.names.Add(1))
}

// Run runs a command of the script, passing the server's directory and then args.
func (s *Server) Run(t *testing.T, command string, args ...string) {
	t.Helper()
	args = append([]string{command, s.dir}, args...)
	if out, err := exec.Command(s.script, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %s: %v: %s", s.script, args, err, out)
	}
}
