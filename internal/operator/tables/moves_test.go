package tables

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/weirstream/weir/internal/gotype/erased"
)

// sentAnswer is an answer whose result is its version, or 0 for the end of a route.
type sentAnswer struct {
	key           int
	move, version int64
}

// Keys move between routes, which deliver in any interleaving. Two keys share each hash, and one key is NaN.
func TestMovesAdmitOnlyNewerAnswersAndLeaveNoState(t *testing.T) {
	keys := []float64{math.NaN(), 1, 2, 3}
	for seed := range uint64(300) {
		random, m := rand.New(rand.NewPCG(seed, 0)), newMoves(KeyOf[float64]())
		var queues [3][]sentAnswer
		var routeOf [4]int
		var sent, admitted [4]int64
		var arrived [4]map[int64]bool
		for i := range arrived {
			arrived[i] = map[int64]bool{}
		}
		deliver := func(r int) {
			a := queues[r][0]
			queues[r], arrived[a.key][a.version] = queues[r][1:], true
			current, ordered := m.admit(erased.RefTo(&keys[a.key]), uint32(a.key/2)<<31, route(r-1), a.move)
			if !current {
				return
			}
			if a.version <= admitted[a.key] {
				t.Fatalf("seed %d: version %d of key %d is admitted after version %d", seed, a.version, a.key, admitted[a.key])
			}
			for earlier := int64(1); ordered && earlier < a.version; earlier++ {
				if !arrived[a.key][earlier] {
					t.Fatalf("seed %d: version %d of key %d counts as ordered before version %d has arrived", seed, a.version, a.key, earlier)
				}
			}
			admitted[a.key] = a.version
		}
		for step := range int64(200) {
			key := random.IntN(len(keys))
			to := random.IntN(len(queues))
			move := int64(0)
			if from := routeOf[key]; from != to {
				move = step + 1
				queues[from] = append(queues[from], sentAnswer{key, -move, 0})
			}
			sent[key]++
			routeOf[key], queues[to] = to, append(queues[to], sentAnswer{key, move, sent[key]})
			for r := random.IntN(len(queues)); len(queues[r]) > 0 && random.IntN(4) > 0; {
				deliver(r)
			}
		}
		for _, r := range random.Perm(len(queues)) {
			for len(queues[r]) > 0 {
				deliver(r)
			}
		}
		if admitted != sent || len(m.halves)+m.n > 0 {
			t.Fatalf("seed %d: versions %v are current, want %v; %d moves and %d keys remain", seed, admitted, sent, len(m.halves), m.n)
		}
	}
}
