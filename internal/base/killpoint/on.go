//go:build killpoints && unix

package killpoint

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
)

// On is true if kill points are compiled in.
const On = true

// point is a kill point that the environment variable selects.
type point struct {
	label  string
	count  int64
	signal syscall.Signal
	// reached is how often the process has reached the point.
	reached atomic.Int64
}

var wanted = sync.OnceValue(func() []*point { return parse(os.Getenv(Variable)) })

// parse parses a semicolon-separated list of LABEL[,COUNT[,stop]]. It panics on an invalid entry or
// an unknown label, because a test would otherwise pass without testing anything.
func parse(s string) []*point {
	if s == "" {
		return nil
	}
	var points []*point
	for text := range strings.SplitSeq(s, ";") {
		p, err := parsePoint(text)
		if err != nil {
			panic(fmt.Sprintf("%s=%s: %v", Variable, s, err))
		}
		points = append(points, p)
	}
	return points
}

func parsePoint(text string) (*point, error) {
	fields := strings.Split(text, ",")
	if !slices.Contains(Labels(), fields[0]) {
		return nil, fmt.Errorf("unknown label %q; internal/base/killpoint/labels.go lists all labels", fields[0])
	}
	p := &point{label: fields[0], count: 1, signal: syscall.SIGKILL}
	if len(fields) > 1 {
		n, err := strconv.ParseInt(fields[1], 10, 64)
		if err != nil || n < 1 {
			return nil, fmt.Errorf("invalid count %q: must be an integer of at least 1", fields[1])
		}
		p.count = n
	}
	switch {
	case len(fields) == 3 && fields[2] == "stop":
		p.signal = syscall.SIGSTOP
	case len(fields) > 2:
		return nil, fmt.Errorf("invalid entry %q: must be LABEL, LABEL,COUNT or LABEL,COUNT,stop", text)
	}
	return p, nil
}

// due counts a visit of the label, and returns the point that has reached its count, or nil.
func due(label string) *point {
	for _, p := range wanted() {
		if p.label == label && p.reached.Add(1) == p.count {
			return p
		}
	}
	return nil
}

// trigger sends the point's signal. After SIGKILL it does not return.
func (p *point) trigger() {
	if err := raise(p.signal); err != nil {
		panic(fmt.Sprintf("%s: %s: %v", Variable, p.label, err))
	}
	if p.signal == syscall.SIGKILL {
		select {}
	}
}

// Reach marks a kill point. It kills or pauses the process if Variable selects the label and the
// label has been reached the given number of times.
func Reach(label string) {
	if p := due(label); p != nil {
		p.trigger()
	}
}

// ReachKind is Reach for the label "label.kind".
func ReachKind(label, kind string) { Reach(label + "." + kind) }

// ReachFile is ReachKind with the kind of the file at path.
func ReachFile(label, path string) { ReachKind(label, kindOf(path)) }

// Tear is like ReachFile, but simulates a torn write: before it kills the process, it truncates f
// to half its size. path is the final name of the file.
func Tear(label, path string, f *os.File) {
	p := due(label + "." + kindOf(path))
	if p == nil {
		return
	}
	if p.signal == syscall.SIGKILL {
		if info, err := f.Stat(); err == nil {
			_ = f.Truncate(info.Size() / 2)
		}
	}
	p.trigger()
}
