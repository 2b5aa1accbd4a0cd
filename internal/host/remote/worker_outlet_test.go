package remote

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/host/remote/frame"
)

// sentFrames describes each frame with one word.
type sentFrames []string

func (s *sentFrames) Send(t frame.Type, body []byte) {
	word := string(body)
	if t != frame.Element {
		word = fmt.Sprint(map[frame.Type]string{frame.Passed: "passed", frame.Abandoned: "abandoned"}[t], frame.Parse(body).Int())
	}
	*s = append(*s, word)
}

func twoLanes() (sent *sentFrames, a, b *lane) {
	sent = &sentFrames{}
	o := newOutlet(sent)
	return sent, o.addLane(stage.NewWaker()), o.addLane(stage.NewWaker())
}

func TestALaneWaitsAfterItsBarrier(t *testing.T) {
	for want, act := range map[string]func(b *lane){
		"b":               func(*lane) {},
		"b passed1 a1":    func(b *lane) { b.pass(1) },
		"b abandoned1 a1": func(b *lane) { (&hostTask{outlet: b.outlet}).overtaken(1) },
		"b abandoned2":    func(b *lane) { b.outlet.abandon(2) },
		"b a1":            func(b *lane) { b.outlet.release(1) },

		"b passed1 a1 passed2 a2": func(b *lane) { b.pass(2) },
	} {
		sent, a, b := twoLanes()
		a.pass(1)
		a.send([]byte("a1"))
		a.pass(2)
		a.send([]byte("a2"))
		b.send([]byte("b"))
		act(b)
		if got := strings.Join(*sent, " "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestAWaitingLaneLeavesTheCreditToItsNeighbor(t *testing.T) {
	_, a, b := twoLanes()
	a.pass(1)
	a.send(make([]byte, frame.InitialCredit))
	if a.hasCredit() || !b.hasCredit() {
		t.Errorf("the waiting lane has the balance %d, and its neighbor %d", a.balance(), b.balance())
	}
}

func TestABusyLaneDoesNotStarveItsNeighbor(t *testing.T) {
	_, a, b := twoLanes()
	a.send(make([]byte, frame.InitialCredit))
	before := b.hasCredit()
	a.outlet.credit(10)
	a.send(make([]byte, 10))
	turn := b.hasCredit()
	b.send(nil)
	if after := b.hasCredit(); before || !turn || after {
		t.Errorf("hasCredit is %t before the credit, %t after it, and %t after the turn", before, turn, after)
	}
}
