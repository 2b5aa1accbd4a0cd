package server

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/engine/liveread"
	"github.com/weirstream/weir/internal/server/sampling"
	"github.com/weirstream/weir/internal/state/heap"
	"github.com/weirstream/weir/state"
)

var readWait = parameter{"wait", "milliseconds", 30_000, 50_000}

// keyState answers a live read.
func (s *Server) keyState(r *http.Request) (any, error) {
	wait, err := readWait.of(r)
	if err != nil {
		return nil, err
	}
	committed, err := isSet(r, "committed")
	if err != nil {
		return nil, err
	}
	target, err := liveread.Find(s.Job.Plan(), r.PathValue("operator"))
	if err != nil {
		return nil, httpErrorf(http.StatusNotFound, "%v", err)
	}
	items, err := requestedItems(r, target)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), time.Duration(wait)*time.Millisecond)
	defer cancel()
	read := target.Current
	if committed {
		read = target.Committed
	}
	claim := newClaim()
	values, err := read(ctx, claim, items)
	if err != nil {
		claim.Release()
		return nil, httpErrorf(readStatus(err), "%v", err)
	}
	doc := stateResponse{map[string]any{}, claim}
	for i, v := range values {
		if v != nil {
			doc.states[items[i].State] = v
		}
	}
	return doc, nil
}

// newClaim returns the claim of a read whose values are sent as JSON. The extra copy allows for a decoded value that
// is larger than its encoding.
func newClaim() *liveread.Claim { return &liveread.Claim{Copies: 1, Extra: sampling.StateJSONMemory} }

// streamed is a document with users' data, which is sent unmasked.
type streamed interface {
	// writeTo writes the document and releases the memory of its values.
	writeTo(w io.Writer) error
}

// stateResponse is a rest.KeyState that is encoded while it is sent, because its values may be large.
type stateResponse struct {
	states map[string]any
	claim  *liveread.Claim
}

// writeTo implements streamed.
func (s stateResponse) writeTo(w io.Writer) error {
	defer s.claim.Release()
	out := bufio.NewWriter(w)
	fmt.Fprintf(out, `{"found":%t,"states":{`, len(s.states) > 0)
	for i, name := range slices.Sorted(maps.Keys(s.states)) {
		if i > 0 {
			fmt.Fprint(out, ",")
		}
		sampling.WriteStateJSON(out, name)
		fmt.Fprint(out, ":")
		sampling.WriteStateJSON(out, s.states[name])
	}
	fmt.Fprint(out, "}}")
	return out.Flush()
}

func requestedItems(r *http.Request, target *liveread.Target) (items []liveread.Item, err error) {
	query := r.URL.Query()
	if len(query["key"]) != 1 {
		return nil, httpErrorf(http.StatusBadRequest, "the parameter key must be given once, as for weir inspect --key")
	}
	item, err := target.ParseKey(query.Get("key"))
	if err != nil {
		return nil, httpErrorf(http.StatusBadRequest, "key=%s: %v", printable.Excerpt(query.Get("key")), err)
	}
	states := target.States()
	if name := query.Get("state"); name != "" {
		if err := target.CheckState(name); err != nil {
			return nil, httpErrorf(http.StatusNotFound, "%v", err)
		}
		states = []string{name}
	}
	for _, item.State = range states {
		items = append(items, item)
	}
	return items, nil
}

func readStatus(err error) int {
	switch {
	case errors.Is(err, state.ErrNotReady), errors.Is(err, context.DeadlineExceeded), errors.Is(err, liveread.ErrNoEnd):
		return http.StatusServiceUnavailable
	case errors.Is(err, state.ErrTooManyReads):
		return http.StatusTooManyRequests
	case errors.Is(err, liveread.ErrNoCheckpoints), errors.Is(err, heap.ErrTooLarge), errors.Is(err, errors.ErrUnsupported):
		return http.StatusBadRequest
	case errors.Is(err, liveread.ErrNoMemory):
		return http.StatusInsufficientStorage
	}
	return http.StatusInternalServerError
}
