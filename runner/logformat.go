package runner

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/base/redact"
	"github.com/weirstream/weir/internal/control/config"
)

// chooseLogFormat sets the format of standard error before the job is built, so that the errors of the
// build and of the configuration have that format too. It ignores errors, which prepare reports.
func (p *program) chooseLogFormat(s settings) {
	values := config.New()
	// A pipe can be read only once, so its format applies after prepare.
	if info, err := os.Stat(s.configFile); err == nil && info.Mode().IsRegular() {
		_ = values.ReadFile(s.configFile)
	}
	_ = values.Environ(s.environ)
	_ = values.Apply(config.Code, s.calls)
	_ = values.Apply(config.Flag, s.flags)
	p.setLogFormat(values)
}

func (p *program) setLogFormat(values *config.Set) {
	p.jsonLog = config.Get[string](values, config.LogFormat) == "json"
	if p.jsonLog && p.redirectLogs != nil {
		p.redirectLogs(p.newConsole())
	}
}

// logFormatFlags finds the log format in a command line that cannot be parsed. Package flag stops at the
// first mistake, and so misses the format in "--unknown --log-format json".
func logFormatFlags(args []string) (entries []config.Entry) {
	for i, arg := range args {
		name, value, joined := strings.Cut(arg, "=")
		if !joined && i+1 < len(args) {
			value = args[i+1]
		}
		switch name {
		case "--log-format", "-log-format", "-D" + config.LogFormat, config.LogFormat:
			entries = append(entries, config.Entry{Key: config.LogFormat, Text: value})
		}
	}
	return entries
}

// redirectDefaultLogs writes the output of the packages log and log/slog to w as JSON, because libraries and
// the job's own code log there. It replaces only the writer of package log, through which the default handler of
// slog writes too. A program that chooses another destination or handler, earlier or later, is thus not affected.
//
//nolint:forbidigo // It writes nothing with package log.
func redirectDefaultLogs(w io.Writer) {
	if log.Writer() == os.Stderr {
		log.SetOutput(newJSONEntries(w))
	}
}

// jsonEntries turns each entry of package log, which is one call of Write, into an entry of a logger. An entry that
// is already JSON keeps its members, on which a collector may rely. Only the secrets in its URLs are masked.
type jsonEntries struct {
	to *slog.Logger
	// raw is the destination of the logger. It must be safe for concurrent use.
	raw io.Writer
}

func newJSONEntries(w io.Writer) jsonEntries {
	handler := slog.NewJSONHandler(w, &slog.HandlerOptions{Level: slog.LevelDebug})
	return jsonEntries{redact.Logger(slog.New(handler)), w}
}

// jsonLines returns the lines of an entry that consists of JSON objects, and otherwise "". An indented object becomes
// one line.
func jsonLines(entry []byte) string {
	var lines bytes.Buffer
	for d := json.NewDecoder(bytes.NewReader(entry)); ; {
		var object json.RawMessage
		switch err := d.Decode(&object); {
		case errors.Is(err, io.EOF):
			return strings.ToValidUTF8(lines.String(), "\uFFFD")
		case err != nil || object[0] != '{':
			return ""
		case bytes.ContainsAny(object, "\r\n"):
			_ = json.Compact(&lines, object) // The decoder has validated the object.
		default:
			lines.Write(object)
		}
		lines.WriteByte('\n')
	}
}

func (j jsonEntries) Write(entry []byte) (int, error) {
	if lines := jsonLines(entry); lines != "" {
		_, err := io.WriteString(j.raw, redact.Text(lines))
		return len(entry), err
	}
	const stamp = "2006/01/02 15:04:05 "
	text := strings.TrimSuffix(string(entry), "\n")
	if _, err := time.Parse(stamp, text[:min(len(stamp), len(text))]); err == nil {
		text = text[len(stamp):]
	}
	level := slog.LevelInfo
	if word, rest, _ := strings.Cut(text, " "); word == strings.ToUpper(word) && level.UnmarshalText([]byte(word)) == nil {
		text = rest
	}
	j.to.Log(context.Background(), level, text)
	return len(entry), nil
}
