package flink

import (
	"regexp"
	"strings"
)

var (
	// javaFrames matches the start of the frames that follow the message of an exception.
	javaFrames = regexp.MustCompile(`\n\t(at |\.\.\. \d+ more|Suppressed: )`)
	// javaClass matches the class of an exception at the start of a message.
	javaClass = regexp.MustCompile(`^((?:[a-z][a-z0-9_]*\.)+)([A-Z][\w$]*)(?:: |$)`)
)

// RootCause returns the message that explains a Java stack trace: that of the innermost exception
// of the shim, which is Weir's own message, or else that of the innermost exception, with the short
// name of its class. It returns other text unchanged, except for surrounding white space.
func RootCause(trace string) string {
	cause, fromShim := "", false
	for section := range strings.SplitSeq(trace, "\nCaused by: ") {
		if at := javaFrames.FindStringIndex(section); at != nil {
			section = section[:at[0]]
		}
		section = strings.TrimSpace(section)
		class, shim := "", false
		// A wrapper repeats the class of its cause in its message.
		for m := javaClass.FindStringSubmatch(section); m != nil; m = javaClass.FindStringSubmatch(section) {
			section = section[len(m[0]):]
			class = m[2]
			shim = strings.Contains(m[1], "weir")
		}
		switch {
		case shim && section != "":
			cause, fromShim = section, true
		case fromShim:
		case class == "" || section == "":
			cause = class + section
		default:
			cause = class + ": " + section
		}
	}
	return cause
}
