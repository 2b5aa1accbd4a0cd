// Package jsonplan encodes and decodes Go values as JSON through offsets that are computed once per type.
//
// A [Plan] is only a fast path for the JSON library that package codec calls. [Compile] returns nil for a
// type that it does not cover, and a plan declines unusual input; the caller then uses the library.
// [NeedsStandard] selects that library. The tests that compare a plan and its fallback with encoding/json
// are in package codec. docs/internals/adr/0003-json.md has the reasons for this design.
package jsonplan
