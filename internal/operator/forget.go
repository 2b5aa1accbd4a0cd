package operator

import (
	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/internal/state/snapshot"
)

// This file removes all that an operator has for a key. A record for which the function of stream.ForgetWhen is true
// is called a request.

// ClearFields removes the current key's values of some fields.
func (k *Keyed) ClearFields(fields []*entry.Field) {
	p := k.Cursor.P
	for _, f := range fields {
		if f.Spill != nil {
			f.Spill.Clear(p)
		}
		if f.Has(p) {
			f.Clear(p, k.Cursor.Arena)
		}
	}
}

// ClearKey removes all state and timers of the current key from the store.
func (k *Keyed) ClearKey() {
	k.ClearFields(k.states.fields)
	for _, domain := range k.states.timers {
		for at, ok := k.NextTimer(domain); ok; at, ok = k.NextTimer(domain) {
			k.Cursor.Timers.Delete(domain, at)
		}
	}
}

// Input implements stage.Operator. It takes the requests out of the batches, so that the record loops need not know
// of them.
func (k *Keyed) Input(second bool) *stage.Receiver {
	in, isRequest := k.Base.Input(second), k.factory.Forgets[0]
	if second {
		isRequest = k.factory.Forgets[1]
	}
	if isRequest == nil {
		return in
	}
	return &stage.Receiver{
		Receive: func(rows *stage.Rows) error { return k.receiveWithRequests(in, isRequest, rows) },
		// The writer aggregates no batch that has a request.
		Partials: func(rows *stage.Rows) error { return in.Partials(rows) },
	}
}

// receiveWithRequests passes the runs of other records to in, and handles each request between them.
func (k *Keyed) receiveWithRequests(in *stage.Receiver, isRequest func(erased.Ref) bool, rows *stage.Rows) error {
	current := &k.Context.Current
	for from := 0; from < rows.Len(); {
		request := k.nextRequest(isRequest, rows, from)
		if from == 0 && request == rows.Len() {
			return in.Receive(rows)
		}
		if from < request {
			current.Batch = rows.KeyedPart(from, request)
			if err := in.Receive(current.Batch); err != nil {
				return err
			}
		}
		if request < rows.Len() {
			current.Batch = rows.KeyedPart(request, request+1)
			if err := k.forget(current.Batch); err != nil {
				return err
			}
		}
		current.Batch = rows
		from = request + 1
	}
	return nil
}

// nextRequest returns the index of the first request at or after from, or the length of the batch.
func (k *Keyed) nextRequest(isRequest func(erased.Ref) bool, rows *stage.Rows, from int) int {
	current := &k.Context.Current
	k.EnterUserCode()
	for current.Index = from; current.Index < rows.Len(); current.Index++ {
		if isRequest(rows.Val(current.Index)) {
			break
		}
	}
	k.LeaveUserCode()
	found := current.Index
	current.Index = stage.NoRecord
	return found
}

// forget handles a batch of one request.
func (k *Keyed) forget(request *stage.Rows) error {
	// State by time has no access by key. Each record moves at most once, so frequent requests cost no more than
	// storing all state by key.
	if keys, records := k.countByTime(); keys+records > 0 {
		if err := k.EmptyByTime("a record asks to forget its key"); err != nil {
			return err
		}
	}
	k.Count(request, request.Times)
	_ = k.BeginKeys(request.Keys, request.Hashes, nil) // Only timers can fail.
	if err := k.fireBefore(request.Times[0]); err != nil {
		return err
	}
	k.Seek(0)
	k.ClearKey()
	k.EndBatch()
	if k.factory.PassesRequests {
		k.Main.Emit(request.Val(0), request.Times[0])
	} else {
		k.Context.Tally(health.ForgetRequest).Add(1, nil)
	}
	return k.Main.Err()
}

// fireBefore lets the event time of the only bound key pass until just before a request. The key's results are then those
// of a job whose watermark follows the input closely, also in a backlog and while its timers are overdue.
func (k *Keyed) fireBefore(request int64) error {
	if !k.eventTimers {
		return nil
	}
	// The other keys keep their event time, and none of their windows has been removed.
	defer func(watermark int64) { k.Watermark = watermark }(k.Watermark)
	if k.Expiry != nil {
		defer func(bounds snapshot.Expiry) { *k.Expiry = bounds }(*k.Expiry)
	}
	k.Watermark = max(k.Watermark, Shift(request, -1))
	return k.fireOverdue([]int64{k.Watermark})
}
