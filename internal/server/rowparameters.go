package server

import (
	"context"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/internal/base/printable"
	"github.com/weirstream/weir/internal/engine/liveread"
)

// This file refuses the requests for rows that would get other rows than they ask for. Any other unknown parameter,
// such as a trace id, is ignored, because working clients send such parameters.

var rowParameters = []string{"from", "to", "prefix", "descending", "cursor", "limit", "sync", "wait"}

const useCursor = "pass the member next of the previous page as the parameter cursor"

func unsupportedParameter(name, remedy string) error {
	return httpErrorf(http.StatusBadRequest, "the route does not support the parameter %s; %s", printable.Excerpt(name), remedy)
}

func checkRowParameters(u *url.URL) error {
	for pair := range strings.SplitSeq(u.RawQuery, "&") { // URL.Query drops a malformed pair.
		name, _, _ := strings.Cut(pair, "=")
		if _, err := url.ParseQuery(pair); err != nil && slices.Contains(rowParameters, name) {
			return httpErrorf(http.StatusBadRequest, "the parameter %s is malformed; write a percent sign as %%25 and a semicolon as %%3B", name)
		}
	}
	query := u.Query()
	for _, name := range unknownRowParameters(query) {
		for _, value := range query[name] {
			if remedy, harmless := judgeRowParameter(name, strings.ToLower(value), query); !harmless && value != "" {
				return unsupportedParameter(name, remedy)
			}
		}
	}
	return nil
}

func unknownRowParameters(query url.Values) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(query)), func(name string) bool { return slices.Contains(rowParameters, name) })
}

var nameSeparators = strings.NewReplacer("_", "", "-", "", "$", "", "[", "", "]", "")

// judgeRowParameter knows the names with which other APIs select rows. Such a parameter is harmless if it asks for
// the default, or if the request also has the route's own parameter for that purpose. value is in lower case.
func judgeRowParameter(name, value string, query url.Values) (remedy string, harmless bool) {
	off := value == "0" || value == "false" || value == "f"
	switch folded := nameSeparators.Replace(strings.ToLower(name)); folded {
	case "offset", "skip", "pageoffset":
		return useCursor, value == "0"
	case "page", "pagenumber":
		return useCursor, value == "0" || value == "1" || query.Has("cursor")
	case "cursor", "next", "after", "startafter", "startingafter", "marker", "nextcursor", "nexttoken", "pagetoken", "continuationtoken":
		return useCursor, query.Has("cursor")
	case "start", "startkey":
		return "pass the lowest key as the parameter from", value == "0" || query.Has("from")
	case "end", "endkey", "before":
		return "pass the lowest key above the range as the parameter to", query.Has("to")
	case "key", "keys", "filter", "where":
		return "select keys with from, to or prefix, or read one key with GET /weir/state/OPERATOR and the parameter key", false
	case "committed":
		return "a page shows the current state, so read a committed row with GET /weir/state/OPERATOR and the parameters key and committed", off
	case "order", "orderby", "sort", "sortby", "direction", "desc", "reverse":
		ascends, descends := off || value == "asc" || value == "ascending", slices.Contains([]string{"desc", "descending", "true", "1"}, value)
		reversed, _ := strconv.ParseBool(query.Get("descending"))
		return "rows have the order of their keys, which descending=true reverses", value == "key" || ascends || descends && reversed
	case "from", "to", "prefix":
		return "name it " + folded, query.Has(folded)
	case "descending", "sync":
		return "name it " + folded, off || query.Has(folded)
	}
	return "", true
}

// maxCursorLookups bounds the work for the unknown parameters of one request.
const maxCursorLookups = 8

// misnamedCursor returns an unknown parameter that holds the cursor of a row, or "". The row must exist, because many
// words have the syntax of a cursor.
func misnamedCursor(ctx context.Context, query url.Values, target *liveread.Target) string {
	if query.Has("cursor") {
		return ""
	}
	lookups := 0
	for _, name := range unknownRowParameters(query) {
		key, err := parseCursor(query.Get(name))
		if err != nil || lookups == maxCursorLookups {
			continue
		}
		lookups++
		var only liveread.Selection
		only.From(key)
		only.Before(append(slices.Clip(key), 0))
		claim := newClaim()
		rows, _ := target.Scan(ctx, claim, only) // The scan for the page reports a table that does not answer.
		claim.Release()
		if len(rows) > 0 {
			return name
		}
	}
	return ""
}
