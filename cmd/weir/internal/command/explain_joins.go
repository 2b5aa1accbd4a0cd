package command

import (
	"fmt"
	"math"
	"regexp"
	"strings"

	"github.com/weirstream/weir/internal/base/humanize"
	"github.com/weirstream/weir/savepoint"
)

// The functions of this file follow docs/internals/format/joins.md.

func (k *keyState) recordsOfBothInputs() string {
	second := "none"
	if n := k.count("second"); n > 0 {
		second = humanize.Thousands(n)
	}
	return fmt.Sprintf("%s of the first input and %s of the second", countOrNo(k.count("first"), "record"), second)
}

// intervalDetail matches the kind and the bounds of an interval join.
var intervalDetail = regexp.MustCompile(`^\((\w+) interval join \[(\S+), (\S+)\]\)$`)

func (k *keyState) explainIntervalJoin() string {
	detail := intervalDetail.FindStringSubmatch(k.declared("first").Detail)
	if detail == nil || !k.has("first") && !k.has("second") {
		return ""
	}
	// A record is kept until the watermark reaches the time of its last possible partner.
	keep := map[string]int64{"first": max(k.duration(detail[3]), 0), "second": max(-k.duration(detail[2]), 0)}
	expiry, unmatchedExpiry := int64(math.MaxInt64), int64(math.MaxInt64)
	var unmatched int64
	for input, kept := range keep {
		if detail[1] != "inner" {
			kept++ // A partner at the watermark can still arrive, so an outer join cannot decide before the next.
		}
		k.each(input, func(e savepoint.Entry) {
			at := timeAfter(k.number(e.MapKey, "Time"), kept)
			expiry = min(expiry, at)
			// Only an input whose unmatched records are emitted has this field.
			if matched, stored := fieldOf(e.MapKey, "Matched").(bool); stored && !matched {
				unmatched++
				unmatchedExpiry = min(unmatchedExpiry, at)
			}
		})
	}
	held := "holds " + k.recordsOfBothInputs()
	switch unmatched {
	case 0:
		return held + "; each waits for partners until it expires, the earliest " + k.whenWatermark(expiry)
	case 1:
		return held + "; 1 has no partner so far, and is emitted alone " + k.whenWatermark(unmatchedExpiry)
	}
	return fmt.Sprintf("%s; %s have no partner so far, and the earliest is emitted alone %s",
		held, humanize.Thousands(unmatched), k.whenWatermark(unmatchedExpiry))
}

// timeAfter adds a duration that is not negative to a time, without an overflow.
func timeAfter(at, duration int64) int64 { return min(at, math.MaxInt64-duration) + duration }

// limitOf returns the duration in a detail such as "(wait 10s)". limited is false for "forever".
func (k *keyState) limitOf(state, name string) (limit int64, limited bool) {
	text := strings.TrimPrefix(strings.Trim(k.declared(state).Detail, "()"), name+" ")
	if text == "forever" {
		return 0, false
	}
	return k.duration(text), true
}

func (k *keyState) explainTemporalJoin() string {
	versions, records := countOrNo(k.count("versions"), "version"), k.count("records")
	if records == 0 {
		newest := k.states["versions"].last.MapKey
		what := "is from"
		if fieldOf(newest, "Deleted") == true {
			what = "is a deletion at"
		}
		return fmt.Sprintf("holds %s and no waiting record; the newest version %s %s",
			versions, what, timeText(k.number(newest, "Time")))
	}
	at := k.number(k.states["records"].first.MapKey, "Time")
	return fmt.Sprintf("holds %s and %s%s is joined %s; %s",
		versions, humanize.Count(records, "waiting record"), firstOf(records), k.whenWatermark(at), k.versionAt(at))
}

// versionAt describes the version that a record would get if no further version arrived.
func (k *keyState) versionAt(at int64) string {
	var version any
	k.each("versions", func(e savepoint.Entry) {
		if k.number(e.MapKey, "Time") <= at {
			version = e.MapKey
		}
	})
	if version == nil {
		return "so far no version is valid at that time"
	}
	since := k.number(version, "Time")
	retention, limited := k.limitOf("versions", "retention")
	switch {
	case fieldOf(version, "Deleted") == true:
		return "so far the last version before it is the deletion at " + timeText(since)
	case limited && timeAfter(since, retention) <= at:
		return "so far the last version before it, from " + timeText(since) + ", is older than the retention"
	}
	return "so far it gets the version from " + timeText(since)
}

func (k *keyState) explainLatestJoin() string {
	records := k.count("waiting")
	if records == 0 {
		k.require(k.has("latest"))
		return clauses("holds a value of the second input and no waiting record", k.timeToLive("latest"))
	}
	until := "without a time limit"
	if wait, limited := k.limitOf("waiting", "wait"); limited {
		arrived := k.number(k.states["waiting"].first.MapKey, "Time")
		until = "until " + timeText(timeAfter(arrived, wait)) + " on the wall clock"
	}
	return fmt.Sprintf("holds %s%s waits for a value of the second input %s",
		humanize.Count(records, "record"), firstOf(records), until)
}

// timeToLive describes the last access of a value, or returns "" if the value is kept forever. A snapshot does not
// have the length of a time to live, so the value may have expired.
func (k *keyState) timeToLive(state string) string {
	if !k.declared(state).TTL {
		return ""
	}
	return "its time to live counts from " + plain(k.states[state].first.Accessed) + " on the wall clock"
}
