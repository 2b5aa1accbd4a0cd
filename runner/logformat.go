package runner

import (
	"io"
	"log"
	"log/slog"
	"os"
	"strings"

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
// the job's own code log there. It changes nothing if the program has chosen another destination or handler.
func redirectDefaultLogs(w io.Writer) {
	// slog.SetDefault replaces this writer too.
	if log.Writer() != os.Stderr { //nolint:forbidigo // It only asks where the package writes.
		return
	}
	o := &slog.HandlerOptions{Level: defaultLogLevel()}
	slog.SetDefault(redact.Logger(slog.New(slog.NewJSONHandler(w, o))))
}

// defaultLogLevel returns the level of the built-in default logger, for which package slog has only a setter.
func defaultLogLevel() slog.Level {
	level := slog.SetLogLoggerLevel(slog.LevelInfo)
	slog.SetLogLoggerLevel(level)
	return level
}
