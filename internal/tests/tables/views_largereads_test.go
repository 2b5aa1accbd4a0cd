//go:build long

package tables

import (
	"encoding/json"
	"errors"
	"log/slog"
	"net/url"
	"strings"
	"testing"

	"github.com/weirstream/weir/connector/collect"
	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/jobtest"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/state"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
)

type documentKey struct {
	Number int `json:"order_id"`
}

type document struct {
	Key  documentKey
	Body string
}

// documentShelf stores each document, or fails with its error.
type documentShelf struct {
	last state.Value[document]
	err  error
}

func (s *documentShelf) Process(ctx *stream.Ctx[documentKey, int], d document) error {
	ctx.Emit(0)
	return errors.Join(s.err, s.last.Set(d))
}

func shelve(t *testing.T, err error, documents ...document) func(*stream.Job) {
	in := streamtest.NewSource[document](t)
	in.Push(documents...)
	return func(j *stream.Job) {
		keyed := stream.KeyBy(in.Stream(j, "in"), func(d document) documentKey { return d.Key })
		stream.To(stream.Process(keyed, "op", func(r *state.Registry) *documentShelf {
			return &documentShelf{state.ValueIn[document](r, "last"), err}
		}), "out", collect.New[int]())
	}
}

func TestRESTTakesAKeyWithItsJSONNamesAndReturnsTheStoredText(t *testing.T) {
	const text = "https://ann:pw@shop.example/list?sort_key=price&pageToken=CAoQAA;hotkey=F5"
	s := serveOverHTTP(t, shelve(t, nil, document{documentKey{1}, text}))
	jobtest.Await(t, "the input is processed", func() bool { return s.Status().RecordsOut == 1 })
	want, _ := json.Marshal(text)
	s.wantResponse("op?key="+url.QueryEscape(`{"order_id":1}`), 200, string(want))
}

func TestHugeErrorOfAFunctionIsBounded(t *testing.T) {
	var log strings.Builder
	huge := errors.New(strings.Repeat("x", 1<<20))
	h, err := runner.Start(t.Context(), "huge", shelve(t, huge, document{}),
		runner.WithLogger(slog.New(slog.NewTextHandler(&log, nil))), runner.WithOption("restart-strategy.type", "none"))
	if err == nil {
		err = h.Wait()
	}
	expect.ErrorIs(t, err, huge)
	if len(err.Error()) > 10_000 || log.Len() > 50_000 {
		t.Errorf("the error has %d bytes, and the log %d", len(err.Error()), log.Len())
	}
}
