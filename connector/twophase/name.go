package twophase

import (
	"fmt"
	"strconv"
	"strings"
)

// Name identifies a transaction across all lineages, attempts, sinks and subtasks. Slot
// distinguishes the transactions of one subtask; see Pooled.
type Name struct {
	Lineage  string
	Attempt  int64
	Operator string
	Subtask  int
	Slot     int
}

// String returns "lineage.attempt.operator.subtask.slot", with each part escaped. ParseName is its
// inverse.
func (n Name) String() string {
	return Escape(n.Lineage) + "." + strconv.FormatInt(n.Attempt, 10) + "." + Escape(n.Operator) +
		"." + strconv.Itoa(n.Subtask) + "." + strconv.Itoa(n.Slot)
}

// ParseName parses the result of Name.String. It returns an error for every other string.
func ParseName(s string) (Name, error) {
	parts := strings.Split(s, ".")
	if len(parts) != 5 {
		return Name{}, fmt.Errorf("%q is not a valid transaction name: it must have five parts separated by dots", s)
	}
	attempt, err1 := strconv.ParseInt(parts[1], 10, 64)
	subtask, err2 := strconv.ParseInt(parts[3], 10, 32)
	slot, err3 := strconv.ParseInt(parts[4], 10, 32)
	n := Name{
		Lineage:  Unescape(parts[0]),
		Attempt:  attempt,
		Operator: Unescape(parts[2]),
		Subtask:  int(subtask),
		Slot:     int(slot),
	}
	if err1 != nil || err2 != nil || err3 != nil || attempt < 0 || subtask < 0 || slot < 0 || n.String() != s {
		return Name{}, fmt.Errorf("%q is not a valid transaction name: the format is LINEAGE.ATTEMPT.OPERATOR.SUBTASK.SLOT", s)
	}
	return n, nil
}

var (
	escaper   = strings.NewReplacer("%", "%25", ".", "%2E")
	unescaper = strings.NewReplacer("%25", "%", "%2E", ".")
)

// Escape replaces "%" with "%25" and "." with "%2E", so that the result can be a part of a name.
func Escape(part string) string { return escaper.Replace(part) }

// Unescape is the inverse of Escape.
func Unescape(part string) string { return unescaper.Replace(part) }
