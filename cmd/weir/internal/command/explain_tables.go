package command

import "github.com/weirstream/weir/internal/base/humanize"

// explainTable follows docs/internals/format/tables.md. It returns "" for other operators.
func (k *keyState) explainTable() string {
	switch k.op.Kind {
	case "table", "table-rows", "table-changes", "table-view":
		k.require(k.has("rows"))
		return "holds the row"
	case "table-enrich":
		k.require(k.has("rows"))
		return "holds the row that records of this key get"
	case "table-flat-map":
		return "holds the subkeys of " + humanize.Count(k.count("subkeys"), "result") + " of the row"
	case "table-group-by-groups":
		return "holds the row's group, which is the key " + k.valueOf("group")
	case "table-group-by":
		k.require(k.has("rows"))
		return "holds the group with " + humanize.Count(k.count("rows"), "row")
	case "table-join-on-references":
		if k.has("direct") {
			return "holds a row that refers to nothing"
		}
		return "holds the row's reference; its partner is the row with the key " + k.valueOf("reference")
	case "table-join", "table-join-on":
		return k.explainTableJoin()
	case "table-sink-rows":
		return k.explainTableSink()
	}
	return ""
}

// valueOf returns the text of a value state.
func (k *keyState) valueOf(state string) string {
	k.require(k.has(state))
	return cell(k.states[state].first.Value)
}

// explainTableJoin does not report whether a row without a partner has a result, because the snapshot does not have
// the kind of the join.
func (k *keyState) explainTableJoin() string {
	held := "holds " + countOrNo(k.count("left"), "left row") + " and " + countOrNo(k.count("right"), "right row")
	switch {
	case !k.has("right"):
		return held + "; a pair needs a right row with this key"
	case k.has("left"):
		return held + ", which are partners"
	case k.op.Kind == "table-join-on":
		return held + "; a pair needs a left row that refers to this key"
	}
	return held + "; a pair needs a left row with this key"
}

func (k *keyState) explainTableSink() string {
	switch {
	case k.has("changed") && k.has("pending"):
		return "holds a changed row that the sink has yet to receive"
	case k.has("changed"):
		return "holds a deletion that the sink has yet to receive"
	}
	return "holds the row that the sink has received, and no further change"
}
