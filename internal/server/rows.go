package server

import (
	"bufio"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/engine/liveread"
	"github.com/weirstream/weir/internal/server/sampling"
)

var rowLimit = parameter{"limit", "rows", 100, 10_000}

// cursorPrefix keeps the cursor of an empty key from being empty.
const cursorPrefix = "k"

// tableRows answers with a page of a served table.
func (s *Server) tableRows(r *http.Request) (any, error) {
	wait, waitErr := readWait.of(r)
	limit, limitErr := rowLimit.of(r)
	syncs, syncErr := isSet(r, "sync")
	if err := cmp.Or(waitErr, limitErr, syncErr, checkRowParameters(r.URL)); err != nil {
		return nil, err
	}
	target, err := liveread.Find(s.Job.Plan(), r.PathValue("operator"))
	if err != nil {
		return nil, httpErrorf(http.StatusNotFound, "%v", err)
	}
	if target.Keys() == nil {
		return nil, httpErrorf(http.StatusNotFound, "the operator is not a served table, so its keys cannot be listed; call table.Serve, or read a snapshot with weir inspect")
	}
	selection, err := requestedRows(r, target)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), time.Duration(wait)*time.Millisecond)
	defer cancel()
	if syncs {
		err = target.Sync(ctx)
	}
	if name := misnamedCursor(ctx, r.URL.Query(), target); name != "" {
		return nil, unsupportedParameter(name, useCursor)
	}
	page := rowsResponse{claim: newClaim()}
	selection.Limit = limit + 1
	if err == nil { // The further row shows whether a page follows.
		page.rows, err = target.Scan(ctx, page.claim, selection)
	}
	if err != nil {
		page.claim.Release()
		return nil, httpErrorf(readStatus(err), "%v", err)
	}
	if len(page.rows) > limit {
		page.rows = page.rows[:limit]
		page.next = cursorPrefix + base64.RawURLEncoding.EncodeToString(target.Keys().Of(page.rows[limit-1].Key))
	}
	return page, nil
}

// isSet reads a query parameter that is true or false.
func isSet(r *http.Request, name string) (bool, error) {
	set, err := strconv.ParseBool(cmp.Or(r.URL.Query().Get(name), "false"))
	if err != nil {
		return false, httpErrorf(http.StatusBadRequest, "the parameter %s must be true or false", name)
	}
	return set, nil
}

func requestedRows(r *http.Request, target *liveread.Target) (s liveread.Selection, err error) {
	if s.Descending, err = isSet(r, "descending"); err != nil {
		return s, err
	}
	key := func(text string) ([]byte, error) {
		item, err := target.ParseKey(text)
		if err != nil {
			return nil, err
		}
		return target.Keys().Of(item.Key), nil
	}
	for _, p := range []struct {
		name  string
		parse func(string) ([]byte, error)
		apply func([]byte)
	}{{"from", key, s.From}, {"to", key, s.Before}, {"prefix", target.Keys().ParsePrefix, s.Within}, {"cursor", parseCursor, s.Continue}} {
		for _, text := range r.URL.Query()[p.name] {
			bound, err := p.parse(text)
			if err != nil {
				return s, httpErrorf(http.StatusBadRequest, "%s=%s: %v", p.name, printable.Excerpt(text), err)
			}
			p.apply(bound)
		}
	}
	return s, nil
}

func parseCursor(text string) ([]byte, error) {
	encoded, ok := strings.CutPrefix(text, cursorPrefix)
	key, err := base64.RawURLEncoding.DecodeString(encoded)
	if !ok || err != nil {
		return nil, errors.New("pass the member next of the previous page unchanged, and omit the parameter for the first page")
	}
	return key, nil
}

// rowsResponse is a rest.Rows that is encoded while it is sent.
type rowsResponse struct {
	rows  []liveread.Row
	next  string
	claim *liveread.Claim
}

// writeTo implements streamed.
func (p rowsResponse) writeTo(w io.Writer) error {
	defer p.claim.Release()
	out := bufio.NewWriter(w)
	fmt.Fprint(out, `{"rows":[`)
	for i, row := range p.rows {
		if i > 0 {
			fmt.Fprint(out, ",")
		}
		fmt.Fprint(out, `{"key":`)
		sampling.WriteStateJSON(out, row.Key)
		fmt.Fprint(out, `,"value":`)
		sampling.WriteStateJSON(out, row.Value)
		fmt.Fprint(out, "}")
	}
	fmt.Fprint(out, "]")
	if p.next != "" {
		fmt.Fprintf(out, `,"next":%q`, p.next)
	}
	fmt.Fprint(out, "}")
	return out.Flush()
}
