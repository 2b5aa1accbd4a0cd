package tables

import (
	"errors"
	"unsafe"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/state"
)

// The answers for a row of JoinOn take one route, on which they keep their order: through the subtask of its
// foreign key, or directly if it has none. When the row moves to another route, the answers of the old route
// can arrive after those of the new one.
//
// A move therefore has a number n, and two halves. The old route ends with an answer that has no row and the
// Move -n. The first answer of the new route has the Move n. A key needs state only from the first half of a
// move until the second: the end of a route follows its beginning, so if all moves that have been seen are
// complete, all earlier ones are. The missing halves are in queues, which bounds that state.
//
// referencesOp does not remember deleted rows. It takes each new row for a move from the direct route, unless
// it has never used that route.

// route is the hash of a foreign key, or directRoute.
type route int64

const directRoute route = -1

// moves holds the keys that have incomplete moves.
type moves struct {
	keys *Key
	// halves holds the numbers of the moves of which one half has arrived.
	halves map[int64]struct{}
	byHash map[uint32]*movingKey
	free   *movingKey
}

type movingKey struct {
	key unsafe.Pointer
	// next is another key with the same hash, or the next free element.
	next *movingKey
	// incomplete counts the key's elements of halves.
	incomplete int
	// newest is the highest move that has begun a route, and route is that route.
	newest int64
	route  route
}

func newMoves(keys *Key) moves {
	return moves{keys: keys, halves: map[int64]struct{}{}, byHash: map[uint32]*movingKey{}}
}

// admit records an answer, and reports whether it is the current result. ordered is true if all earlier
// answers for the key have arrived.
func (m *moves) admit(key unsafe.Pointer, hash uint32, from route, move int64) (current, ordered bool) {
	first := m.byHash[hash]
	k := first
	for k != nil && !m.keys.same(k.key, key) {
		k = k.next
	}
	if move == 0 {
		return k == nil || k.route == from, k == nil
	}
	if k == nil {
		k = m.take(key, first)
		m.byHash[hash] = k
	}
	if current = move > k.newest; current {
		k.newest, k.route = move, from
	}
	move = max(move, -move)
	if _, second := m.halves[move]; !second {
		m.halves[move] = struct{}{}
		k.incomplete++
		return current, false
	}
	delete(m.halves, move)
	if k.incomplete--; k.incomplete > 0 {
		return current, false
	}
	m.release(k, hash)
	return current, true
}

func (m *moves) take(key unsafe.Pointer, next *movingKey) *movingKey {
	k := m.free
	if k == nil {
		k = &movingKey{key: m.keys.New()}
	}
	m.free, *k = k.next, movingKey{key: k.key, next: next}
	m.keys.Set(k.key, key)
	return k
}

func (m *moves) release(k *movingKey, hash uint32) {
	switch before := m.byHash[hash]; {
	case before != k:
		for before.next != k {
			before = before.next
		}
		before.next = k.next
	case k.next != nil:
		m.byHash[hash] = k.next
	default:
		delete(m.byHash, hash)
	}
	k.next, m.free = m.free, k
}

// resultsOp passes on the current answers. It has no keyed state, because no move is incomplete at a checkpoint.
type resultsOp struct {
	operator.Unkeyed
	*ForeignKey
	node  *graph.Node
	out   output
	moves moves
}

func (o *resultsOp) DeclareStates(r *state.Registry) (operator.States, error) {
	o.out, o.moves, o.In[0].Receive = newOutput(o.Main, o.Result, nil), newMoves(o.Result.Key), o.receive
	declareInputs(&o.Unkeyed, o.node)
	return operator.RegistryStates(r), nil
}

func (o *resultsOp) receive(rows *stage.Rows) error {
	o.CountIn(rows.Len())
	for i, hash := range rows.Hashes {
		envelope := rows.Val(i)
		answer := o.Result.read(o.Answers.row(envelope))
		if current, ordered := o.moves.admit(answer.key, hash, *(*route)(envelope), *o.Answers.move(envelope)); current {
			answer.inserted = answer.inserted && ordered // An overtaken deletion is dropped.
			o.out.emit(answer)
		}
	}
	return o.Main.Err()
}

var errIncompleteMove = errors.New("a barrier has overtaken an answer of the join; this is a bug in Weir")

func (o *resultsOp) PrepareSnapshot(b *stage.Barrier) error { return requireAligned(&o.Base, b) }

func (o *resultsOp) Snapshot(*stage.Barrier) (stage.Part, error) {
	lists, err := o.Registry.SnapshotLists()
	if err == nil && len(o.moves.halves) > 0 {
		err = errIncompleteMove
	}
	if err != nil {
		return stage.Part{}, o.Fail(err)
	}
	o.moves.free = nil
	return stage.Part{Lists: lists}, nil
}
