//go:build long && cgo && !race

package age

import (
	"github.com/weirstream/weir/agg"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/streamtest"
	"github.com/weirstream/weir/table"
)

type rows = table.Table[string, record]

// recentRows returns a table of the records of one lifetime: each record adds a row and deletes the oldest.
func recentRows(in records) rows {
	edits := stream.FlatMap(in, func(r record, emit func(record)) {
		emit(r)
		emit(record{Key: text(r.N-lifeSteps**perStep, keyBytes), Deleted: true})
	})
	return table.Latest(stream.KeyBy(edits, byRecord), "rows", stream.DeleteWhen(record.deleted))
}

func changes(t rows) records {
	return stream.Map(table.Changes(t, "changes"), func(c table.Change[string, record]) record {
		return record{Key: c.Key}
	})
}

// pairs groups the rows of each pair with an aggregator.
func pairs[Acc any](t rows, a agg.Aggregator[record, Acc, int64]) rows {
	groups := table.GroupBy(t, "pairs", byPair, a)
	return table.Map(groups, func(key string, n int64) record { return record{Key: key, N: n} })
}

// reloadedRows returns a table whose source reads other rows in each lifetime, and then prunes the earlier ones.
func reloadedRows(in records) rows {
	type edit = table.Edit[string, record]
	return table.FromEdits(stream.FlatMap(in, func(r record, emit func(edit)) {
		size := lifeSteps * *perStep
		generation := uint32(r.N / size)
		emit(edit{Kind: table.Set, Generation: generation, Key: r.Key, Value: r})
		if r.N%size == size-1 {
			emit(edit{Kind: table.Prune, Generation: generation})
		}
	}), "rows")
}

func tableFeatures() []feature {
	pairOf := func(r record) (string, bool) { return byPair(r), true }
	return append([]feature{
		operator("join of tables on a reference", func(in records) records {
			all := recentRows(in)
			return changes(table.JoinOn(all, pairs(all, agg.Count[record]()), "op", pairOf, first))
		}),
		operator("view", func(in records) records {
			table.Serve(recentRows(in), "view", table.NewView[string, record]())
			return in
		}),
	}, variations([]feature{
		operator("table", func(in records) records { return changes(recentRows(in)) }),
		operator("reloaded table", func(in records) records { return changes(reloadedRows(in)) }),
		operator("groups of a table", func(in records) records {
			return changes(pairs(recentRows(in), agg.Max(record.number)))
		}),
		operator("groups with a condition", func(in records) records {
			return changes(pairs(recentRows(in), agg.Filter(agg.DistinctExact(record.number), record.odd)))
		}),
		operator("join of tables", func(in records) records {
			all := recentRows(in)
			odd := table.Filter(all, func(_ string, r record) bool { return r.odd() })
			return changes(table.LeftJoin(all, odd, "op", left))
		}),
		operator("flat map of a table", func(in records) records {
			parts := table.FlatMap(recentRows(in), "op", func(_ string, r record, emit func(string, record)) {
				emit("part", r)
			})
			table.Serve(parts, "parts", nil)
			return in
		}),
		{"enrichment", keyed, func(r *rig) {
			lookups := streamtest.NewSource[record](r.t)
			r.build = func(j *stream.Job) {
				in := r.generated(j)
				keys := stream.KeyBy(lookups.Stream(j, "lookups"), byRecord)
				enriched := table.Enrich(keys, recentRows(in), "op", left)
				discard(stream.Union(in, enriched))
			}
		}},
	})...)
}
