package command

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/term"

	"github.com/weirstream/weir/internal/control/discovery"
	"github.com/weirstream/weir/storage"
)

// Main runs the weir command with the arguments of the process and then exits the process. URLs of
// the given storages are accepted wherever a directory is.
func Main(storages ...storage.Scheme) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	p := Program{
		Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr, Now: time.Now,
		Interactive: isTerminal(os.Stdin) && isTerminal(os.Stderr), Terminal: isTerminal(os.Stdout),
		TerminalSize: stdoutSize,
		RuntimeDirs:  discovery.Dirs(os.Getenv("XDG_RUNTIME_DIR")),
		Environ:      os.Environ(),
		Storages:     storages,
	}
	code := p.Run(ctx, os.Args[1:])
	stop()
	os.Exit(code)
}

func stdoutSize() (columns, rows int) {
	columns, rows, err := term.GetSize(int(os.Stdout.Fd()))
	if err != nil {
		return 0, 0
	}
	return columns, rows
}

// isTerminal reports whether f is a character device. That includes /dev/null, which is harmless: a
// prompt reads no answer from it and treats that as "no".
func isTerminal(f *os.File) bool {
	info, err := f.Stat()
	return err == nil && info.Mode()&os.ModeCharDevice != 0
}
