// Package pane stores the contents of windows as time slices in the entry of a key.
//
// A record updates the accumulator of exactly one slice, however many windows cover it. A window
// merges its slices when it fires. A window of many slices merges three partial aggregates instead,
// which are cached per key in the arena and are not part of snapshots.
//
// # Order of calls
//
// Call New, pass Store.Field to the backend, and then call Store.Bind. For each record, with its
// key current, call Locate and At, change the accumulator, and call Keep. Inline.Find is a shortcut
// for most existing slices. NextEnd and NextExpiry return the times for the key's timer; when the
// timer fires, call Window and Expire.
//
// # Layout
//
// The slices of a key are in ascending time order, and a present field has at least one slice.
// A few slices are stored inline in the entry; more are stored in an arena block, which is copied
// before a write if a pending snapshot reads it. The field in the entry is
//
//	offset 0  uint32  handle of the block, or 0 if the slices are inline
//	offset 4  uint32  number of slices
//	offset 8  the inline slices; with a block, a uint32 that counts the dropped
//	          slices at the front of the block, and the uint32 handle of the cache, or 0
//
// After an insertion far from the end, the block is the root of a sequence.Tree, and the count of
// dropped slices is treeFlag.
//
// A slice is its start (int64, milliseconds) followed by the accumulator. For a []byte
// accumulator, called flat, the slice holds the handle and length of the bytes instead.
package pane
