package amortize

// Goal serves a caller that is asked after each event whether all its items have reached a goal. It remembers the
// items that were behind at the last pass. While one of those is still behind, the answer has not changed.
//
// The answer is therefore never late. Only other results of a pass, such as the remaining distance, can be out of date.
// The zero value begins with a pass. A Goal is not safe for concurrent use.
type Goal struct {
	schedule Schedule
	behind   []string
	// version is that of the last pass, if hasPassed is true.
	version   int
	hasPassed bool
}

// NeedsPass counts an event, and reports whether the caller must now check all its items. It must then call Behind
// for each item that is behind. version must change whenever the caller has gained an item. isBehind checks one item,
// which the caller may have dropped since the last pass.
func (g *Goal) NeedsPass(items, version int, isBehind func(id string) bool) bool {
	wasBehind := len(g.behind) > 0
	for len(g.behind) > 0 && !isBehind(g.behind[len(g.behind)-1]) {
		g.behind = g.behind[:len(g.behind)-1]
	}
	mayHaveArrived := wasBehind && len(g.behind) == 0
	hasNewItems := !g.hasPassed || version != g.version
	if due := g.schedule.Due(items); !due && !mayHaveArrived && !hasNewItems {
		return false
	}
	g.behind = g.behind[:0]
	g.version, g.hasPassed = version, true
	return true
}

// Behind notes an item that the current pass has found behind the goal.
func (g *Goal) Behind(id string) { g.behind = append(g.behind, id) }
