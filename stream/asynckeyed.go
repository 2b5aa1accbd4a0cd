package stream

import (
	"context"

	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/keygroup"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// KeyedAsyncMap is AsyncMap with at most one call per key in flight, for calls whose order matters,
// such as upserts. A record's call starts after the call for the key's previous record has returned
// from its last attempt, even if that call ignores its timeout. The wait does not count toward
// AsyncTimeout. The calls and the results of a key keep their order across a restore at any
// parallelism; a restore repeats the calls whose outcomes have not been emitted, in their order.
//
// The options are those of AsyncMap. With AsyncUnordered, a result can overtake only the results of
// other keys. A KeyedAsyncMap restores the snapshot of an AsyncMap with the same id. The stored form
// of a record must contain its key.
func KeyedAsyncMap[K comparable, A, B any](s Keyed[K, A], id string, f func(ctx context.Context, v A) (B, error), opts ...Option) Stream[B] {
	n := &graph.Node{ID: id, Inputs: keyedEdges(s)}
	return addAsync(s.stream.job, n, f, keyHash(s), func(o *asyncMapper[A, B]) any { return asyncKeyedInput[K, A, B]{o} }, opts)
}

// keyHash returns the function that hashes the key of a record, as the edges of s do.
func keyHash[K comparable, T any](s Keyed[K, T]) func(T) uint32 {
	hasher, _ := keygroup.NewHasher[K]() // KeyBy has reported the error.
	return func(v T) uint32 { return hasher.Hash(s.key(v)) }
}

// upstreamKeyHash returns the keyHash of the keyed operator whose results arrive unchanged through
// the edges, or nil if the key of those results is unknown.
func upstreamKeyHash[T any](in []graph.Edge) func(T) uint32 {
	for ; len(in) == 1 && in[0].Partition == graph.Forward && in[0].Tag == ""; in = in[0].From.Inputs {
		if n := in[0].From; n.Kind != "filter" {
			hash, _ := n.ResultKeyHash.(func(T) uint32)
			return hash
		}
	}
	return nil
}

// storedKeyHashes implements graph.Calls.KeyHashes.
func storedKeyHashes[A any](spec *asyncSpec, hash func(A) uint32, lists []snapshot.ListState) ([]uint32, error) {
	r := spec.registry.Bind(new(entry.Cursor))
	records, _ := declareAsyncState[A](r, spec.stored)
	if err := r.RestoreLists(lists); err != nil {
		return nil, err
	}
	if !spec.config.Keyed {
		// The key function was written for the input of the operator upstream. If it panics on a result,
		// the keys are unknown.
		defer func() { _ = recover() }()
	}
	return hashEach(records.Get(), hash), nil
}

func hashEach[T any](records []T, hash func(T) uint32) []uint32 {
	hashes := make([]uint32, len(records))
	for i, v := range records {
		hashes[i] = hash(v)
	}
	return hashes
}
