package command

import (
	"encoding/hex"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/state/accformat"
	"github.com/weirstream/weir/internal/state/accschema"
	"github.com/weirstream/weir/savepoint"
)

// valueFormat returns the format of the values that package savepoint reads from a state.
func valueFormat(s *savepoint.State) codec.Format {
	if s.Kind == savepoint.Slices {
		return savepoint.AccumulatorFormat(*s)
	}
	f, _ := accschema.ValueFormat(s.Format)
	return f
}

// readAccumulator decodes a sketch, or an accumulator of agg.Fields, agg.Pair, agg.Top or agg.TopFunc; see
// docs/internals/format/aggregates.md. described may be zero. It returns other values and invalid bytes unchanged.
func readAccumulator(kind string, described accschema.Schema, v any) any {
	src, flat := v.([]byte)
	if value, err := accformat.CutEncoded(src); err == nil && described.Value.ID != "" {
		return decodeOrKeep(described.Value, value)
	}
	name, rest, _ := strings.Cut(kind, "(")
	arguments, closed := strings.CutSuffix(rest, ")")
	if !flat || !closed {
		return v
	}
	var decoded any
	var ok bool
	switch name {
	case "fields":
		decoded, ok = readFields(arguments, described, src)
	case "ranking":
		decoded, ok = readRanking(strings.SplitN(arguments, ",", 3), src)
	case "pair":
		decoded, ok = readPair(splitOutsideBrackets(arguments, ','), described, src)
	case "quantile":
		decoded, ok = readQuantiles(arguments, src)
	case "distinct":
		decoded, ok = readDistinct(arguments, src)
	}
	if !ok {
		return v
	}
	return decoded
}

// readQuantiles returns the usual quantiles of a sketch, which does not store those of the job.
func readQuantiles(accuracy string, src []byte) (r codec.Record, ok bool) {
	relative, err := strconv.ParseFloat(accuracy, 64)
	a := agg.Quantiles([]float64{0, 0.5, 0.9, 0.99, 1}, func(v float64) float64 { return v }, agg.Accuracy(relative))
	if err != nil || agg.Err(a) != nil {
		return nil, false
	}
	values, ok := a.Result(&src)
	for i, v := range values {
		v, _ = strconv.ParseFloat(strconv.FormatFloat(v, 'g', 6, 64), 64) // Further digits are noise.
		r = append(r, codec.Field{Name: []string{"min", "p50", "p90", "p99", "max"}[i], Value: v})
	}
	return r, ok
}

// readDistinct returns the estimate of a sketch that has 2^precision registers.
func readDistinct(precision string, src []byte) (r codec.Record, ok bool) {
	p, _ := strconv.ParseFloat(precision, 64)
	a := agg.Distinct(func(v int) int { return v }, agg.Accuracy(max(1.05/math.Exp2(p/2), 0.001))) // The error is 1.04/√registers.
	if agg.Err(a) != nil {
		return nil, false
	}
	n, ok := a.Result(&src)
	return codec.Record{{Name: "distinct", Value: n}}, ok
}

// readPair decodes the parts of a pair. A part of a fixed size, whose kind has no arguments, is
// stored before a part that grows.
func readPair(kinds []string, described accschema.Schema, src []byte) (r codec.Record, ok bool) {
	first, second, err := accformat.SplitPair(src)
	if len(kinds) != 2 || err != nil {
		return nil, false
	}
	parts := [][]byte{first, second}
	schemas := []accschema.Schema{partOf(described, 0), partOf(described, 1)}
	swapped := strings.Contains(kinds[0], "(") && !strings.Contains(kinds[1], "(")
	if described.Parts != nil {
		swapped = schemas[0].Kind != kinds[0]
	}
	if swapped {
		slices.Reverse(parts)
		slices.Reverse(schemas)
	}
	for i, name := range []string{"First", "Second"} {
		value := readAccumulator(kinds[i], schemas[i], parts[i])
		switch {
		case kinds[i] == "count" || kinds[i] == "sum":
			value = decodeOrKeep(integer, parts[i])
		case schemas[i].Layout != "":
			value = decodeOrKeep(layoutFormat(schemas[i].Layout), parts[i])
		}
		r = append(r, codec.Field{Name: name, Value: hexIfBytes(value)})
	}
	return r, true
}

// layoutFormat returns the format of a part of a fixed size.
func layoutFormat(layout string) codec.Format {
	return savepoint.AccumulatorFormat(savepoint.State{Format: codec.Format{Schema: layout}})
}

// partOf returns the description of a part in stored order, which is zero if the snapshot has none.
func partOf(described accschema.Schema, i int) accschema.Schema {
	if i < len(described.Parts) {
		return described.Parts[i]
	}
	return accschema.Schema{}
}

// readFields decodes the members, each of which is described as "NAME: KIND" or "NAME: KIND LAYOUT".
func readFields(members string, described accschema.Schema, src []byte) (r codec.Record, ok bool) {
	for i, member := range splitOutsideBrackets(members, ',') {
		name, kind, _ := strings.Cut(strings.TrimSpace(member), ": ")
		words := splitOutsideBrackets(kind, ' ')
		layout := layoutFormat(words[len(words)-1])
		var value any
		if size := codec.FixedSize(layout); len(words) > 1 && size > 0 {
			if size > len(src) {
				return nil, false
			}
			value, src = decodeOrKeep(layout, src[:size]), src[size:]
		} else {
			flat, rest, ok := accformat.CutFlat(src)
			if !ok {
				return nil, false
			}
			value, src = readAccumulator(kind, partOf(described, i), flat), rest
		}
		r = append(r, codec.Field{Name: name, Value: hexIfBytes(value)})
	}
	return r, len(src) == 0
}

// readRanking returns the entries of a ranking, the highest first. arguments are the size, the type
// of the score and the format of the records.
func readRanking(arguments []string, src []byte) (entries []any, ok bool) {
	ranked, err := accformat.Ranking(src).Entries()
	if len(arguments) != 3 || len(src) == 0 || err != nil {
		return nil, false
	}
	entries = []any{}
	for _, e := range ranked {
		var entry codec.Record
		if arguments[1] != "func" {
			entry = codec.Record{{Name: "score", Value: hexIfBytes(accformat.ReadScore(arguments[1], e.Score))}}
		}
		// A format with a schema is stored with only a checksum of it, and has no decoder.
		value := decodeOrKeep(codec.Format{ID: arguments[2], Version: 1}, e.Record)
		entries = append(entries, append(entry, codec.Field{Name: "record", Value: hexIfBytes(value)}))
	}
	return entries, true
}

// decodeOrKeep returns the decoded value, or src if it cannot be decoded.
func decodeOrKeep(f codec.Format, src []byte) any {
	if decode, ok := codec.Untyped(f); ok {
		if v, err := decode(src); err == nil {
			return v
		}
	}
	return src
}

// hexIfBytes keeps bytes inside a record from being shown in base64.
func hexIfBytes(v any) any {
	if b, ok := v.([]byte); ok {
		return hex.EncodeToString(b)
	}
	return v
}

// splitOutsideBrackets splits text at each separator that no kind of bracket encloses.
func splitOutsideBrackets(text string, separator byte) (parts []string) {
	depth, from := 0, 0
	for i := range len(text) {
		switch c := text[i]; {
		case c == '(' || c == '[' || c == '{':
			depth++
		case c == ')' || c == ']' || c == '}':
			depth--
		case c == separator && depth == 0:
			parts, from = append(parts, text[from:i]), i+1
		}
	}
	return append(parts, text[from:])
}
