// Package state is the layer of keyed state and the files that store it.
//
//   - acccodec: accumulators with pointers as flat accumulators.
//   - accformat: the stored formats of rankings, lists of values, pairs and the members of agg.Fields.
//   - accschema: the schemas of the types inside []byte accumulators.
//   - anycodec: codecs without their type parameter.
//   - bloom: Bloom filters, which spare absent keys a read of the disk.
//   - cell: the core of the public package state, without the type of the values.
//   - ddsketch: the accumulator of quantiles.
//   - download: the files of a snapshot, from their verification until the operators have restored them.
//   - entry: the memory layout of the state of one key.
//   - hashmap: the hash maps of state.Map, in arenas.
//   - heap: the backend in memory, with timers and copy-on-write snapshots.
//   - keygroup: hashes of keys, and their division into key groups.
//   - keylog: keys that are written once, in their order of arrival.
//   - lsm: the tier on local disk, below heap.
//   - memory: arenas and the memory budget.
//   - ondisk: the only importer of lsm, which the build tag weir_nolsm leaves out.
//   - ordered: sorted maps with snapshots, for the rows of served tables; memtree implements them in memory.
//   - reduction: the check whether a reduce function fails on the stored value.
//   - retract: counts, sums, minima, maxima and distinct counts from which rows can be removed.
//   - rowloss: what storing loses of the rows of a table.
//   - sequence: trees for the long sorted arrays of one key, such as timers and windows.
//   - snapshot: the stored format of snapshots, and the redistribution of operator state.
//   - spill: the elements of collections that exceed memory, as rows of the tier.
//   - tableinputs: the stored ids of the tables that an operator reads.
package state
