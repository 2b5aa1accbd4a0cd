package filesink

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// hiveNull is the value in a folder's name that Hive and Spark read as null.
const hiveNull = "__HIVE_DEFAULT_PARTITION__"

// HiveFolder returns the folder "column=value" for [Sink.WithFolder], in the form that Hive, Spark
// and DuckDB read as a partition. It writes characters such as "/", "=", "%" and the space as percent
// escapes. The empty value becomes "__HIVE_DEFAULT_PARTITION__", which these readers take for null.
// Join several folders with "/". The column must not be empty.
func HiveFolder(column, value string) string {
	if value == "" {
		value = hiveNull
	}
	return hiveEscape(column) + "=" + hiveEscape(value)
}

// hiveEscape keeps printable characters outside ASCII, because Spark decodes each escape as one
// character and not as a byte of UTF-8.
func hiveEscape(s string) string {
	const digits = "0123456789ABCDEF"
	var escaped []byte
	copied := 0
	for i := 0; i < len(s); {
		r, size := utf8.DecodeRuneInString(s[i:])
		if r == utf8.RuneError && size == 1 || unicode.IsControl(r) || strings.ContainsRune(` "#%'*/:<=>?[\]^{|`, r) {
			escaped = append(escaped, s[copied:i]...)
			for _, c := range []byte(s[i : i+size]) {
				escaped = append(escaped, '%', digits[c>>4], digits[c&15])
			}
			copied = i + size
		}
		i += size
	}
	if escaped == nil {
		return s
	}
	return string(escaped) + s[copied:]
}

// hasEmptyPartition reports whether an element of a folder has nothing before or after its first "=".
func hasEmptyPartition(folder string) bool {
	for element := range strings.SplitSeq(folder, "/") {
		if column, value, ok := strings.Cut(element, "="); ok && (column == "" || value == "") {
			return true
		}
	}
	return false
}
