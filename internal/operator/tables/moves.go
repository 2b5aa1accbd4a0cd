package tables

import (
	"errors"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator"
	"github.com/weirstream/weir/internal/state/cell"
	"github.com/weirstream/weir/internal/state/snapshot"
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
// For example, an order changes from customer A to customer B, which is move 7. The subtask of A is slow, so the
// answers arrive in this order:
//
//	route  Move  row               effect
//	B      7     the order with B  It is passed on. The key gets a movingKey with the route B.
//	A      0     the order with A  It is dropped, because A is not the key's route.
//	B      0     B has changed     It is passed on.
//	A      -7    none              It completes the move, and the movingKey is freed.
//
// If -7 arrives first, it only creates the movingKey. The result keeps the row with A until 7 replaces it.
//
// referencesOp does not remember deleted rows. It takes each new row for a move from the direct route, unless
// it has never used that route.

// route is the hash of a foreign key, or directRoute.
type route int64

const directRoute route = -1

// moves holds the keys that have incomplete moves, in a hash table with chains. Go's maps would take a
// fifteenth of the time of a job with one join.
type moves struct {
	keys *Key
	// buckets has a length that is a power of 2, and at least n, the number of keys.
	buckets []*movingKey
	n       int
	free    *movingKey
	// halves holds the incomplete moves for which movingKey.half was already taken.
	halves map[int64]struct{}
}

type movingKey struct {
	key  erased.Ref
	hash uint32
	// next is the next element of the bucket or of the free list.
	next *movingKey
	// incomplete counts the moves of which one half has arrived. half is one of them, or 0.
	incomplete int
	half       int64
	// newest is the highest move that has begun a route, and route is that route.
	newest int64
	route  route
}

func newMoves(keys *Key) moves {
	return moves{keys: keys, buckets: make([]*movingKey, 1), halves: map[int64]struct{}{}}
}

// admit records an answer, and reports whether it is the current result. ordered is true if all earlier
// answers for the key have arrived.
func (m *moves) admit(key erased.Ref, hash uint32, from route, move int64) (current, ordered bool) {
	if move != 0 && m.n == len(m.buckets) {
		m.grow()
	}
	at := m.bucket(hash)
	for *at != nil && ((*at).hash != hash || !m.keys.same((*at).key, key)) {
		at = &(*at).next
	}
	k := *at
	if move == 0 {
		return k == nil || k.route == from, k == nil
	}
	if k == nil {
		k = m.take(key, hash)
		*at = k
	}
	current = move > k.newest
	if current {
		k.newest, k.route = move, from
	}
	m.addHalf(k, max(move, -move))
	if k.incomplete > 0 {
		return current, false
	}
	// The key leaves its bucket for the free list.
	*at = k.next
	k.next = m.free
	m.free = k
	m.n--
	return current, true
}

// addHalf notes either half of a move. A key rarely has two incomplete moves, so the first needs no map.
func (m *moves) addHalf(k *movingKey, move int64) {
	switch {
	case k.incomplete == 0:
		k.half, k.incomplete = move, 1
	case k.half == move:
		k.half, k.incomplete = 0, k.incomplete-1
	default:
		if _, second := m.halves[move]; second {
			delete(m.halves, move)
			k.incomplete--
		} else {
			m.halves[move] = struct{}{}
			k.incomplete++
		}
	}
}

// bucket uses the upper bits of the hash, as the tables of state do.
func (m *moves) bucket(hash uint32) **movingKey {
	return &m.buckets[uint64(hash)*uint64(len(m.buckets))>>32]
}

func (m *moves) grow() {
	old := m.buckets
	m.buckets = make([]*movingKey, 2*len(old))
	for _, k := range old {
		for k != nil {
			at, next := m.bucket(k.hash), k.next
			k.next, *at = *at, k
			k = next
		}
	}
}

func (m *moves) take(key erased.Ref, hash uint32) *movingKey {
	k := m.free
	if k == nil {
		k = &movingKey{key: m.keys.New()}
	}
	m.free = k.next
	*k = movingKey{key: k.key, hash: hash}
	m.n++
	m.keys.Set(k.key, key)
	return k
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
	o.out = newOutput(o.Main, o.Result, nil)
	o.moves = newMoves(o.Result.Key)
	o.In[0].Receive = o.receive
	declareInputs(&o.Unkeyed, o.node)
	return operator.RegistryStates(r), nil
}

func (o *resultsOp) receive(rows *stage.Rows) error {
	o.CountIn(rows.Len())
	for i, hash := range rows.Hashes {
		envelope := rows.Val(i)
		answer := o.Result.read(o.Answers.row(envelope))
		if current, ordered := o.moves.admit(answer.key, hash, *erased.As[route](o.Answers.addressField.In(envelope)), *o.Answers.move(envelope)); current {
			answer.inserted = answer.inserted && ordered // An overtaken deletion is dropped.
			o.out.partial = o.Result.isPartial(o.Answers.row(envelope))
			o.out.emit(answer)
		}
	}
	return o.Main.Err()
}

var errIncompleteMove = errors.New("a barrier has overtaken an answer of the join; this is a bug in Weir")

func (o *resultsOp) PrepareSnapshot(b *stage.Barrier) error { return requireAligned(&o.Base, b) }

func (o *resultsOp) Snapshot(*stage.Barrier) (stage.Part, error) {
	lists, err := (*cell.Registry)(o.Registry).SnapshotLists()
	if err == nil && o.moves.n > 0 {
		err = errIncompleteMove
	}
	if err != nil {
		return stage.Part{}, o.Fail(err)
	}
	o.moves = newMoves(o.Result.Key) // A load may have left it large.
	return stage.Part{Unkeyed: snapshot.Unkeyed{Lists: lists}}, nil
}
