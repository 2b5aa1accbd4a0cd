package inputtime

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testutil/script"
)

// TestTraces feeds a combiner the events of each script in testdata/traces. The script lists the expected watermark
// below each event. testdata/README.md explains the commands.
func TestTraces(t *testing.T) {
	script.Run(t, "traces", func(t *testing.T, say script.Printf) func([]string) {
		tr := &trace{t: t, say: say}
		return tr.run
	})
}

// trace runs one script.
type trace struct {
	t   *testing.T
	say script.Printf

	origins  []*Origin
	topology Topology
	// names has the name of each channel.
	names []string
	// combiner is nil before the first event of a job.
	combiner *Combiner
	// delivered counts the notices by channel, origin and subtask.
	delivered map[[3]int]int64
}

func (tr *trace) run(words []string) {
	switch command, args := words[0], words[1:]; command {
	case "job":
		*tr = trace{t: tr.t, say: tr.say, delivered: map[[3]int]int64{}}
	case "source", "assigner":
		tr.addOrigin(command, args[0], args[1:])
	case "input":
		tr.addInput(args[0], args[1:])
	case "routes":
		tr.printRoutes()
	default:
		if tr.combiner == nil {
			tr.combiner = NewCombiner(len(tr.names), tr.topology)
		}
		tr.apply(command, args)
	}
}

func (tr *trace) addOrigin(kind, name string, options []string) {
	o := &Origin{ID: len(tr.origins), Name: name, Parallelism: 1, Assigns: kind == "assigner"}
	o.Derived = o.Assigns
	for _, option := range options {
		switch key, value, _ := strings.Cut(option, "="); key {
		case "subtasks":
			o.Parallelism = tr.number(value)
		case "bound":
			o.Bound = tr.duration(value)
		case "input-delay":
			o.InputDelay = tr.duration(value)
		case "custom":
			o.HidesBound = true
		case "shares-time":
			o.SharesTime = true
		default:
			tr.t.Fatalf("unknown option %q", option)
		}
	}
	tr.origins = append(tr.origins, o)
}

func (tr *trace) addInput(name string, args []string) {
	channels := 1
	var routes []Route
	for _, arg := range args {
		if n, ok := strings.CutPrefix(arg, "channels="); ok {
			channels = tr.number(n)
		} else if arg != "from" {
			routes = Merge(routes, tr.route(arg))
		}
	}
	for i := range channels {
		tr.topology.Producers = append(tr.topology.Producers, Producer{Edge: len(tr.topology.Edges), Subtask: i})
		if channels == 1 {
			tr.names = append(tr.names, name)
		} else {
			tr.names = append(tr.names, fmt.Sprint(name, "/", i))
		}
	}
	tr.topology.Edges = append(tr.topology.Edges, routes)
}

// route parses a path such as "orders(forward,delay=15m)".
func (tr *trace) route(text string) Route {
	parts := strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune("(,)", r) })
	r := Route{Origin: tr.origin(parts[0]), Shuffled: true}
	for _, option := range parts[1:] {
		switch key, value, _ := strings.Cut(option, "="); key {
		case "forward":
			r.Shuffled = false
		case "replaced":
			r.Replaced = true
		case "delay":
			r.MinDelay = tr.duration(value)
			r.MaxDelay = r.MinDelay
		default:
			tr.t.Fatalf("unknown option %q", option)
		}
	}
	return r
}

// printRoutes prints the routes of the last input.
func (tr *trace) printRoutes() {
	routes := tr.topology.Edges[len(tr.topology.Edges)-1]
	for _, r := range routes {
		tr.say("%s: shuffled %t, replaced %t, delay from %v to %v",
			r.Name, r.Shuffled, r.Replaced, span(r.MinDelay), span(r.MaxDelay))
	}
	tr.say("an assigner behind this input has the input delay %v", span(Delay(routes)))
}

func (tr *trace) apply(command string, args []string) {
	c := tr.combiner
	switch command {
	case "grace":
		c.AwaitEdges(args[0] == "begins")
		tr.printState(nil)
	case "overtake-quiet":
		c.OvertakeQuiet(true)
	case "restored":
		c.Restored()
	case "quiet-holder":
		tr.say("%s", cmp.Or(c.QuietHolder(), "none"))
	case "trailing":
		tr.say("%v", span(c.Trailing(tr.clock(args[0]))))
	case "mixes-splits":
		tr.say("%t", c.MixesSplits())
	case "explain":
		cause, name := c.Explain(tr.clock(args[0]))
		causes := map[Cause]string{Other: "other", Disorder: "disorder", Idleness: "idleness", Mixing: "mixing"}
		tr.say("%s", strings.TrimSuffix(causes[cause]+" of "+name, " of "))
	default:
		ch := slices.Index(tr.names, strings.TrimSuffix(command, ":"))
		if ch < 0 {
			tr.t.Fatalf("unknown command or channel %q", command)
		}
		var news []Notice
		for element := range strings.SplitSeq(strings.Join(args, " "), ",") {
			news = tr.deliver(ch, strings.Fields(element), news)
		}
		tr.printState(news)
	}
}

// deliver passes one element of a channel to the combiner. It appends a notice that must be forwarded to news.
func (tr *trace) deliver(ch int, words []string, news []Notice) []Notice {
	c := tr.combiner
	switch {
	case len(words) > 1:
		return c.Notify(ch, []Notice{tr.notice(ch, words)}, news)
	case words[0] == "idle", words[0] == "active":
		c.SetIdle(ch, words[0] == "idle")
	default:
		before := c.Watermark()
		advanced := c.Advance(ch, tr.clock(words[0]))
		if advanced != (c.Watermark() > before) {
			tr.t.Errorf("Advance reports %t from %s to %s", advanced, clock(before), clock(c.Watermark()))
		}
	}
	return news
}

var eventNames = []string{
	Slept: "slept", Woke: "woke", Resumed: "resumed", Delays: "delays", Trails: "trails", HasRecords: "has-records",
	Advanced: "advanced", Stored: "stored",
	SplitWoke: "split-woke", Disordered: "disordered", Mixed: "mixed", SplitAdded: "split-added",
}

// notice parses the next notice of a channel, such as "orders/1 woke 12:00" or "time delays 10m".
func (tr *trace) notice(ch int, words []string) Notice {
	name, subtask, hasSubtask := strings.Cut(words[0], "/")
	event := slices.Index(eventNames, words[1])
	if event < 0 {
		tr.t.Fatalf("unknown notice %q", words[1])
	}
	n := Notice{Origin: tr.origin(name).ID, Event: Event(event)}
	if hasSubtask {
		n.Subtask = tr.number(subtask)
	}
	switch {
	case n.Event == Delays, n.Event == Trails:
		n.Millis = tr.duration(words[2])
	case len(words) > 2:
		n.Millis = tr.clock(words[2])
	}
	key := [3]int{ch, n.Origin, n.Subtask}
	tr.delivered[key]++
	n.Seq = tr.delivered[key]
	return n
}

// printState prints the watermark, the channels that do not count, and the notices to forward.
func (tr *trace) printState(news []Notice) {
	c := tr.combiner
	line := "watermark " + clock(c.Watermark())
	if c.Idle() {
		line += ", idle"
	}
	var ignored []string
	for i, name := range tr.names {
		switch {
		case c.ChannelIdle(i):
			ignored = append(ignored, name+" idle")
		case !c.Active(i):
			ignored = append(ignored, name+" ended")
		case c.channels[i].state == behind:
			ignored = append(ignored, name+" behind")
		}
	}
	if len(ignored) > 0 {
		line += " (" + strings.Join(ignored, ", ") + ")"
	}
	if len(news) > 0 {
		line += fmt.Sprint("; forwards ", len(news))
	}
	tr.say("%s", line)
}

func (tr *trace) origin(name string) *Origin {
	i := slices.IndexFunc(tr.origins, func(o *Origin) bool { return o.Name == name })
	if i < 0 {
		tr.t.Fatalf("unknown origin %q", name)
	}
	return tr.origins[i]
}

func (tr *trace) number(text string) int {
	n, err := strconv.Atoi(text)
	if err != nil {
		tr.t.Fatal(err)
	}
	return n
}

func (tr *trace) duration(text string) (millis int64) {
	d, err := time.ParseDuration(text)
	if err != nil {
		tr.t.Fatal(err)
	}
	return d.Milliseconds()
}

// clock parses an event time such as "12:05".
func (tr *trace) clock(text string) (millis int64) {
	switch text {
	case "none":
		return none
	case "end":
		return end
	}
	return tr.duration(strings.Replace(text, ":", "h", 1) + "m")
}

func clock(millis int64) string {
	switch millis {
	case none:
		return "none"
	case end:
		return "end"
	}
	return time.UnixMilli(millis).UTC().Format("15:04")
}

func span(millis int64) time.Duration { return time.Duration(millis) * time.Millisecond }
