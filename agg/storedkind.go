package agg

// This file reads the parameters of an aggregator from its stored Kind, which is all that a snapshot
// without a schema holds.

import (
	"errors"
	"strconv"
	"strings"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/encoding/schema"
	"github.com/weirstream/weir/internal/state/accschema"
)

// kindArguments returns the arguments of a Kind such as "pair(count,top(3,avro))".
func kindArguments(kind string) (args []string) {
	depth, start := 0, 0
	for i, c := range kind {
		if depth == 1 && (c == ',' || c == ')') {
			args, start = append(args, kind[start:i]), i+1
		}
		switch c {
		case '(':
			depth++
			if depth == 1 {
				start = i + 1
			}
		case ')':
			depth--
		}
	}
	return args
}

// rankingArguments returns the length in the Kind of a ranking, and the rest of its arguments.
func rankingArguments(kind string) (n int, rest string, err error) {
	_, args, _ := strings.Cut(strings.TrimSuffix(kind, ")"), "(")
	length, rest, _ := strings.Cut(args, ",")
	if n, err = strconv.Atoi(length); err != nil {
		return 0, "", accschema.ErrOtherAggregator
	}
	return n, rest, nil
}

var errNoRecordSchema = errors.New("the type of its records has changed, but the snapshot has no schema for them; " +
	"restore with the old type first, and change the type after the next snapshot")

// formatInKind returns the format of the records that a Kind names, if the name determines the format.
func formatInKind(name string) (codec.Format, error) {
	if s, err := schema.Parse(name, 1, "", 0); name == "json" || err == nil && s.Known() && name != "fixed" {
		return codec.Format{ID: name, Version: 1}, nil
	}
	return codec.Format{}, errNoRecordSchema
}

// partsInKind returns the parts that the stored Kind of a Fields describes.
func (s *fieldSet) partsInKind(kind string) (parts []accschema.Schema) {
	if kind == s.kind { // The Kind of a user's aggregator can be any text, so parsing is the last resort.
		for _, p := range s.nested().schema().Parts {
			parts = append(parts, accschema.Schema{Name: p.Name, Kind: p.Kind, Layout: p.Layout})
		}
		return parts
	}
	for _, arg := range kindArguments(kind) {
		name, text, ok := strings.Cut(strings.TrimPrefix(arg, " "), ": ")
		if !ok {
			return nil
		}
		kind, layout := cutLayout(text)
		parts = append(parts, accschema.Schema{Name: name, Kind: kind, Layout: layout})
	}
	return parts
}

// cutLayout splits "KIND LAYOUT". The layout of a []byte is absent.
func cutLayout(text string) (kind, layout string) {
	for i, c := range text {
		if c != ' ' {
			continue
		}
		if _, err := schema.ParseFixed(text[i+1:]); err == nil {
			return text[:i], text[i+1:]
		}
	}
	return text, ""
}
