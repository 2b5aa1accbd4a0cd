// Package change describes what a change of a job does to the state that the job restores.
package change

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
)

// Rebuild is the remedy for a change that the stored state cannot serve.
const Rebuild = "restore with the old declaration, or rebuild the state from the input with --fresh --publish-from TIME"

// Kind classifies a Note.
type Kind uint8

const (
	// Info is an effect without a cost.
	Info Kind = iota
	// Migrated reports that a function of the user converts the values.
	Migrated
	// NewField reports a field that the stored values lack. It makes the results of a built-in
	// operator incomplete, whereas a function of the user can handle the missing value.
	NewField
	// Incomplete reports that the state lacks something that the new job would have stored.
	Incomplete
	// Caution is shown as a warning, but no stored value is dropped or misread, so a strict check passes.
	Caution
	// Warning reports that stored values are dropped or may be misread.
	Warning
	// Renamed reports that the values of a field are dropped while its struct gains a similar field. Nothing shows
	// whether the user means that, so a restore fails unless it may drop state. It is then a Warning.
	Renamed
	// Refused reports that stored values would change. The restore must fail.
	Refused
)

// The labels with which Note.String begins the notes that have a cost.
const (
	IncompleteLabel = "incomplete: "
	WarningLabel    = "warning: "
)

// Note is a human-readable description of one effect of a restore.
type Note struct {
	Kind Kind
	Text string
	// Delay postpones the time from which an Incomplete note promises complete results, in milliseconds.
	Delay int64
	// HasDefault is true for a NewField whose declaration gives the stored values a default.
	HasDefault bool
}

// Notef returns a note of the kind k.
func (k Kind) Notef(format string, args ...any) Note {
	return Note{Kind: k, Text: fmt.Sprintf(format, args...)}
}

// String returns the text after the label of the kind, if the kind has a label.
func (n Note) String() string {
	switch n.Kind {
	case Incomplete:
		return IncompleteLabel + n.Text
	case Caution:
		return WarningLabel + n.Text + cautionSuffix
	case Warning, Renamed:
		return WarningLabel + n.Text
	}
	return n.Text
}

// cautionSuffix tells a Caution from a Warning, both for the user and in the public result of a check, which has only text.
const cautionSuffix = " (check --strict accepts this)"

// FailsStrictCheck reports whether a result of Note.String is that of a Warning.
func FailsStrictCheck(note string) bool {
	return strings.HasPrefix(note, WarningLabel) && !strings.HasSuffix(note, cautionSuffix)
}

// Prefixed returns copies of the notes whose texts begin with prefix.
func Prefixed(prefix string, notes []Note) (out []Note) {
	for _, n := range notes {
		n.Text = prefix + n.Text
		out = append(out, n)
	}
	return out
}

// Refusal returns the notes of the kind Refused as an error, or nil.
func Refusal(notes []Note) error {
	var errs []error
	for _, n := range notes {
		if n.Kind == Refused {
			errs = append(errs, errors.New(n.Text))
		}
	}
	return errors.Join(errs...)
}

// RenameRefusal returns the notes of the kind Renamed as an error, or nil. otherwise is the remedy for fields that
// are unrelated.
func RenameRefusal(notes []Note, otherwise string) error {
	var errs []error
	for _, n := range notes {
		if n.Kind == Renamed {
			errs = append(errs, fmt.Errorf("%s; otherwise %s", n.Text, otherwise))
		}
	}
	return errors.Join(errs...)
}

// RefuseRenames is RenameRefusal for a codec that codec.Resolve has returned. It is for the state of connectors, which
// do not know whether the restore may drop state.
func RefuseRenames(resolved any) error {
	return RenameRefusal(NotesOf(resolved), "convert the values with codec.Migrate")
}

// Dropped returns the note of a stored field or aggregate that the job lacks. subject names it. tag is the tag
// with which a new field would keep the values, or empty if no new field may be the dropped one.
func Dropped(subject, tag string) Note {
	if tag == "" {
		return Warning.Notef("%s is dropped", subject)
	}
	return Renamed.Notef("%s is dropped, and another is new; if it was renamed, give the new field the tag `%s`", subject, tag)
}

// NotesOf returns the notes of a codec that codec.Resolve has returned.
func NotesOf(resolved any) []Note {
	if c, ok := resolved.(interface{ ConversionNotes() []Note }); ok {
		return c.ConversionNotes()
	}
	return nil
}

// WarningMessage is the log message of a Warning.
const WarningMessage = "restored state is dropped or may be wrong"

// LogWarnings logs the warnings among NotesOf(resolved). It is for the state of connectors, whose
// formats are not in the metadata of a snapshot.
func LogWarnings(log *slog.Logger, resolved any) {
	for _, n := range NotesOf(resolved) {
		if n.Kind == Warning {
			log.Warn(WarningMessage, "note", n.Text)
		}
	}
}

// RankingLength returns the notes for a ranking whose length was stored and is now wanted.
func RankingLength(stored, wanted int) []Note {
	switch {
	case wanted > stored:
		return []Note{Incomplete.Notef("the ranking grows from %d to %d records", stored, wanted)}
	case wanted < stored:
		return []Note{Warning.Notef("the ranking shrinks from %d to %d records, and the lower ranks are dropped", stored, wanted)}
	}
	return nil
}
