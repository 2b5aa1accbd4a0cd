package config

import (
	"fmt"
	"strings"

	"github.com/weirstream/weir/internal/base/printable"
)

// Option describes one key.
type Option struct {
	Key string
	// Template is the key of the table from which ForID has made Key, or "".
	Template string
	// Kind defines the valid values.
	Kind Kind
	// Default is the value that applies if none is set. If it is "", the option stays unset.
	Default string
	// DefaultText describes a default that is computed at startup, or what it means to leave the
	// option unset.
	DefaultText string
	Help        string
	// Flag and Short are the long and one-letter names of the option's flag, and Arg is the
	// placeholder for its value in the help. Options without a flag are set with -D KEY=VALUE.
	Flag, Short, Arg string
	// FlagYields is true if a flag of the job with the same name replaces the option's flag. Each flag
	// that is added after a release needs it, because jobs may use its name.
	FlagYields bool
	// Protects is true if the option configures a protection of the HTTP server. An empty variable is
	// then an error and does not count as unset; see Set.CheckHTTP.
	Protects bool
	// Old lists deprecated keys, which are accepted with a warning.
	Old []string
	// Specials are values that Flink accepts and Kind does not.
	Specials []Special
}

// Env returns the name of the environment variable for a key.
func Env(key string) string {
	return "WEIR_" + strings.ToUpper(strings.NewReplacer(".", "_", "-", "_").Replace(key))
}

// Kind is the type of an option: it parses and validates the option's values.
type Kind struct {
	// Name is the name of the type in help and documentation, such as "duration".
	Name string
	// Allowed describes the valid values. It completes the phrase "must be …".
	Allowed string
	// parse returns a time.Duration, int, int64, float64, bool or string.
	parse func(text string) (any, error)
	// isSecret, if not nil, reports whether a value must not be logged or shown.
	isSecret func(text string) bool
}

// shown returns the text of a value, or a placeholder if the value is secret.
func (k Kind) shown(text string) string {
	if k.isSecret != nil && k.isSecret(text) {
		return "***"
	}
	return text
}

// BadValue is the error for an invalid value of an option.
type BadValue struct {
	Key, Value, Allowed string
	// Origin is where the value was set.
	Origin Origin
}

func (e *BadValue) Error() string {
	return fmt.Sprintf("%s: %s = %s: must be %s", e.Origin, e.Key, printable.Excerpt(e.Value), e.Allowed)
}

// Origin identifies where a value was set.
type Origin struct {
	Layer Layer
	// Where is the file and line, the variable, or the flag.
	Where string
}

// Layer is a source of option values.
type Layer string

// The layers, in increasing order of precedence.
const (
	Default     Layer = "default"
	File        Layer = "file"
	Environment Layer = "environment"
	Code        Layer = "code"
	Flag        Layer = "flag"
)

// String returns a description such as "flag --parallelism", "file weir.yaml:3" or "default".
func (o Origin) String() string {
	if o.Where == "" {
		return string(o.Layer)
	}
	return string(o.Layer) + " " + o.Where
}
