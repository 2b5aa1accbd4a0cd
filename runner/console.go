package runner

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"sync"

	"golang.org/x/term"

	"github.com/weirstream/weir/internal/base/printable"
)

const clearLine = "\r\x1b[K"

// console writes lines of output, and can keep a status line below them.
type console struct {
	w io.Writer
	// width returns the width of the terminal. If it is nil, there is no status line.
	width func() int
	// json is true if the messages of say are entries of a JSON log.
	json bool

	mu     sync.Mutex
	status string
}

func (p *program) newConsole() *console { return &console{w: p.stderr, json: p.jsonLog} }

// say writes a message of the program name. The level is named only in a JSON log, and filters nothing.
func (c *console) say(name string, level slog.Level, text string) {
	switch {
	case c.json:
		c.logJSON(name, level, text)
	case level <= slog.LevelInfo:
		printable.Fprintf(c, "%s: %s\n", name, text)
	default:
		// A warning or an error may list several causes. Their lines are indented, so none looks like a new message.
		fmt.Fprintf(c, "%s: %s\n", name, strings.ReplaceAll(text, "\n", "\n  "))
	}
}

// logJSON writes a message of the program name as an entry of a JSON log.
func (c *console) logJSON(name string, level slog.Level, message string, attrs ...any) {
	slog.New(slog.NewJSONHandler(c, nil)).With("job", name).Log(context.Background(), level, message, attrs...)
}

// Write writes whole lines above the status line, and escapes their control characters.
func (c *console) Write(p []byte) (int, error) {
	if _, err := c.write([]byte(printable.Text(string(p)))); err != nil {
		return 0, err
	}
	return len(p), nil
}

func (c *console) write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.status == "" {
		return c.w.Write(p)
	}
	if _, err := io.WriteString(c.w, clearLine); err != nil {
		return 0, err
	}
	n, err := c.w.Write(p)
	if err == nil {
		_, err = io.WriteString(c.w, c.status)
	}
	return n, err
}

// setStatus replaces the status line with s. An empty s removes the line.
func (c *console) setStatus(s string) {
	if c.width == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	s = printable.Line(s)
	if r := []rune(s); len(r) >= c.width() {
		s = string(r[:max(0, c.width()-1)])
	}
	if s != "" || c.status != "" {
		// A closed terminal must not stop the job.
		_, _ = io.WriteString(c.w, clearLine+s)
	}
	c.status = s
}

// stderrWidth returns the width of the terminal on standard error, or 0 if it is not a terminal.
func stderrWidth() int {
	w, _, err := term.GetSize(int(os.Stderr.Fd()))
	if err != nil {
		return 0
	}
	return w
}
