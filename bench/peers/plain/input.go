package main

import (
	"iter"
	"strconv"
	"strings"

	"github.com/weirstream/weir/bench/internal/dist"
)

// input generates the same records as bench/orders and bench/rate at parallelism 2.
type input struct {
	records int64
	keys    uint64
}

type order struct {
	ID, Customer, Note string
	TS, Amount         int64
	Payment            bool
}

type event struct{ Key, TS, Val int64 }

// batched yields n records, alternately from the two halves of the input, which is the order of event
// time. They are made in batches, as in an engine, so the compiler cannot drop unused fields.
func batched[T any](n int64, generate func(i int64) T) iter.Seq[T] {
	return func(yield func(T) bool) {
		share, batch := n/2, make([]T, 0, 1024)
		for j := int64(0); j < share; batch = batch[:0] {
			for ; j < share && len(batch) < cap(batch); j++ {
				batch = append(batch, generate(j), generate(share+j))
			}
			for _, v := range batch {
				if !yield(v) {
					return
				}
			}
		}
	}
}

func (in input) orders() iter.Seq[order] {
	var text strings.Builder
	for i := range uint64(1 << 20) {
		text.WriteByte('a' + byte(dist.Mix64(i)%26))
	}
	notes, share := text.String(), in.records/2
	return batched(in.records, func(i int64) order {
		h := dist.Mix64(^uint64(i))
		number := i
		payment := i&1 == 1
		if payment {
			number -= 50001
		}
		at := h >> 20 % (1<<20 - 100)
		return order{
			ID:       "order-" + strconv.FormatUint(dist.Mix64(uint64(number)), 16),
			Customer: "customer-" + strconv.FormatUint(dist.Mix64(uint64(i))%in.keys, 10),
			Note:     strings.Clone(notes[at : at+100]),
			TS:       i % share / 5, Amount: int64(h & 1023), Payment: payment,
		}
	})
}

func (in input) events(randomValues bool) iter.Seq[event] {
	share := in.records / 2
	return batched(in.records, func(i int64) event {
		j, val := i, i&1023
		if j >= share {
			j -= share
		}
		if randomValues {
			val = int64(dist.Mix64(^uint64(i)) & 1023)
		}
		return event{int64(dist.Mix64(uint64(i)) % in.keys), j / 500, val}
	})
}
