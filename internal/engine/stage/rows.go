package stage

import (
	"fmt"
	"reflect"
	"sync"

	"github.com/weirstream/weir/internal/state/memory"
)

// batchBytes bounds the size of a batch; batchMin and batchMax its records.
const (
	batchBytes = 64 << 10
	batchMin   = 256
	batchMax   = 1024
)

// Padding keeps what a subtask writes often out of the cache lines of other subtasks, whose
// objects are allocated next to it. Processors load lines in pairs.
type Padding [128]byte

// BatchLimit returns the number of records in a full batch of T.
func BatchLimit[T any]() int {
	n := batchBytes / max(int(reflect.TypeFor[T]().Size()), 1)
	return min(max(n, batchMin), batchMax)
}

// Rows is a batch of records with their event times in milliseconds. Between chained operators a
// batch is valid only during the call that passes it, and the receiver must neither change nor keep
// it.
type Rows[T any] struct {
	Vals  []T
	Times []int64
	// Origin is nil outside the stage of a source.
	Origin Origin

	freeList *freeList[Rows[T]]
}

// Receiver takes the batches of an operator's input.
type Receiver[T any] interface {
	Receive(b *Rows[T]) error
}

// KeyedRows is a batch on a keyed edge: with the key of each record and its
// hash, computed once.
type KeyedRows[K comparable, T any] struct {
	Rows[T]
	Keys   []K
	Hashes []uint32

	freeList *freeList[KeyedRows[K, T]]
}

// KeyedReceiver takes the batches of a keyed input.
type KeyedReceiver[K comparable, T any] interface {
	ReceiveKeyed(b *KeyedRows[K, T]) error
}

// Len is the number of records.
func (b *Rows[T]) Len() int { return len(b.Vals) }

// Keyed implements Batch.
func (b *Rows[T]) Keyed() bool { return false }

// DeliverTo implements Batch.
func (b *Rows[T]) DeliverTo(receiver any) error {
	r, ok := receiver.(Receiver[T])
	if !ok {
		return fmt.Errorf("batch of %T cannot be delivered to %T", b.Vals, receiver)
	}
	return r.Receive(b)
}

// Recycle implements Batch.
func (b *Rows[T]) Recycle() {
	if b.freeList.pointers {
		clear(b.Vals) // release what records point to
	}
	b.Vals, b.Times = b.Vals[:0], b.Times[:0]
	b.freeList.put(b)
}

// Keyed implements Batch.
func (b *KeyedRows[K, T]) Keyed() bool { return true }

// DeliverTo implements Batch.
func (b *KeyedRows[K, T]) DeliverTo(receiver any) error {
	if b.holdsPartials() {
		receiver = receiver.(PartialInput).Partials()
	}
	r, ok := receiver.(KeyedReceiver[K, T])
	if !ok {
		return fmt.Errorf("keyed batch of %T by %T cannot be delivered to %T", b.Vals, b.Keys, receiver)
	}
	return r.ReceiveKeyed(b)
}

// Recycle implements Batch.
func (b *KeyedRows[K, T]) Recycle() {
	if b.freeList.pointers {
		clear(b.Vals)
		clear(b.Keys)
	}
	b.Vals, b.Times = b.Vals[:0], b.Times[:0]
	b.Keys, b.Hashes = b.Keys[:0], b.Hashes[:0]
	b.freeList.put(b)
}

// Strings returns the strings of the records, if the batch has come through an edge.
func (b *KeyedRows[K, T]) Strings() memory.Strings {
	if b.freeList == nil {
		return memory.Strings{}
	}
	return memory.StringsOf(b.Vals, b.freeList.strings)
}

// freeList keeps the batches of one edge for reuse. Batches are taken by the
// producer and put back by consumers.
type freeList[B any] struct {
	mu   sync.Mutex
	free []*B
	// max bounds the length of free.
	max int
	// pointers is true if records or keys contain pointers, which an unused batch must not keep
	// alive.
	pointers bool
	// strings is the result of memory.StringOffsets for the records of keyed batches.
	strings []uintptr
}

func newKeyedFreeList[K comparable, T any](limit int) *freeList[KeyedRows[K, T]] {
	return &freeList[KeyedRows[K, T]]{
		max: limit, pointers: hasPointers[T]() || hasPointers[K](), strings: memory.StringOffsets(reflect.TypeFor[T]()),
	}
}

// hasPointers reports whether a T holds a pointer.
func hasPointers[T any]() bool {
	return pointersIn(reflect.TypeFor[T]())
}

func pointersIn(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Array:
		return t.Len() > 0 && pointersIn(t.Elem())
	case reflect.Struct:
		for i := range t.NumField() {
			if pointersIn(t.Field(i).Type) {
				return true
			}
		}
		return false
	default:
		return t.Kind() > reflect.Complex128
	}
}

// freeLimit bounds the batches that a writer keeps after a burst. It covers the few batches
// that circulate in each channel of a wide edge, so that the steady state allocates nothing.
func freeLimit(targets []Channel) int { return max(256, 4*len(targets)) }

func (l *freeList[B]) take() *B {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := len(l.free)
	if n == 0 {
		return nil
	}
	b := l.free[n-1]
	l.free = l.free[:n-1]
	return b
}

func (l *freeList[B]) put(b *B) {
	l.mu.Lock()
	if len(l.free) < l.max {
		l.free = append(l.free, b)
	}
	l.mu.Unlock()
}
