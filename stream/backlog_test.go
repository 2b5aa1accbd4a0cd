package stream_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/weirstream/weir/streamtest"
)

// sessionsOf returns the sessions of one user's visits, which are sorted by time.
func sessionsOf(visits []Visit) (sessions []string) {
	start, pages := 0, map[string]bool{}
	for i, v := range visits {
		pages[v.Page] = true
		if i+1 == len(visits) || visits[i+1].At.Sub(v.At) >= 30*time.Minute {
			sessions = append(sessions, fmt.Sprintf("%s: %d visits, %d pages", v.User, i+1-start, len(pages)))
			start, pages = i+1, map[string]bool{}
		}
	}
	return sessions
}

func TestSessionsAreTheSameLiveAndOnABacklog(t *testing.T) {
	for seed := range uint64(5) {
		r := rand.New(rand.NewPCG(seed, 0))
		var visits []Visit
		at := time.Unix(0, 0)
		for range 60 {
			at = at.Add([]time.Duration{0, 1, 10, 29, 30, 31, 600}[r.IntN(7)] * time.Minute)
			visits = append(visits, Visit{"ann", fmt.Sprint(r.IntN(3)), at})
		}
		shuffled := slices.Clone(visits)
		r.Shuffle(len(shuffled), func(i, j int) { shuffled[i], shuffled[j] = shuffled[j], shuffled[i] })
		for name, input := range map[string][]Visit{"live": visits, "backlog": visits, "backlog of several partitions": shuffled} {
			t.Run(fmt.Sprint(name, " ", seed), func(t *testing.T) {
				h := streamtest.Process(t, Visit.UserName, newSession)
				for _, v := range input {
					if name == "live" {
						h.Watermark(v.At.Add(-time.Millisecond))
					}
					h.PushAt(v.At, v)
				}
				h.End()
				h.Expect(sessionsOf(visits)...)
			})
		}
	}
}

func TestOrdersThatOvertakeTheirPricesAreBilled(t *testing.T) {
	h := streamtest.KeyedBroadcastProcess(t, Purchase.CustomerName, newPricing)
	h.Push(Purchase{"ann", "tea"}, Purchase{"ann", "cake"})
	h.PushSecond(Price{"tea", 100}, Price{"cake", 20}, Price{"tea", 3})
	h.Push(Purchase{"ann", "tea"})
	h.Expect(100, 120, 123)
}
