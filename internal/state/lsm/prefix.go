package lsm

import (
	"bytes"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/colblk"

	"github.com/weirstream/weir/internal/state/heap"
)

// A due timer knows only the key group and the hash of its row. Pebble's prefix of such a row is therefore
// these bytes, so that the Bloom filters spare the timer a block read in every level. The order of the keys
// and the layout of the blocks are Pebble's defaults, so any database can be opened with or without these
// options. Pebble ignores the filters of the other policy.

// prefixLen returns the length of the prefix of a key. The row of a spilled collection is all prefix.
func prefixLen(key []byte) int {
	if isEntryKey(key) {
		return heap.MinRowKey
	}
	return len(key)
}

func isEntryKey(key []byte) bool { return len(key) >= heap.MinRowKey && key[0] < 0x80 }

// usePrefixes sets the comparer, the key schema and the filter policy.
func usePrefixes(o *pebble.Options) {
	c := *pebble.DefaultComparer
	c.Split, c.ComparePointSuffixes, c.CompareRangeSuffixes = prefixLen, bytes.Compare, bytes.Compare
	c.ImmediateSuccessor = func(dst, prefix []byte) []byte {
		if isEntryKey(prefix) {
			return append(dst, prefixEnd(prefix)...)
		}
		return pebble.DefaultComparer.ImmediateSuccessor(dst, prefix)
	}
	const bundleSize, bitsPerKey = 16, 10
	schema := colblk.DefaultKeySchema(pebble.DefaultComparer, bundleSize)
	o.Comparer, o.KeySchema, o.KeySchemas = &c, schema.Name, sstable.MakeKeySchemas(&schema)
	o.Levels[0].FilterPolicy = prefixFilter{bloom.FilterPolicy(bitsPerKey)}
}

// prefixFilter is a filter of prefixes, although the key schema passes it whole keys.
type prefixFilter struct{ pebble.FilterPolicy }

func (prefixFilter) Name() string { return "weir.PrefixBloomFilter" }

func (f prefixFilter) NewWriter(t pebble.FilterType) pebble.FilterWriter {
	return prefixFilterWriter{f.FilterPolicy.NewWriter(t)}
}

type prefixFilterWriter struct{ pebble.FilterWriter }

func (w prefixFilterWriter) AddKey(key []byte) { w.FilterWriter.AddKey(key[:prefixLen(key)]) }
