// Package erased lets code without type parameters handle the values of a user's type.
//
// Go compiles a generic function again for each type, in each package that uses it, so every job pays for
// the generic code of Weir at every build. The engine therefore passes a record as a [Ref] and a
// batch as a [Slice], together with their [Type]. Only the loops that call a user's function convert them
// back. docs/internals/generic-code.md has the rules.
//
// # Checks
//
// With the build tag invariants, a Ref also holds the type of its variable, and every use as another type panics with
// a message that names both types. The one exception is that a defined type and its underlying type may stand for each
// other, so that one function can serve all string types, for example. Without the tag, a Ref is only a pointer.
//
// A Slice holds no type, because it shares its memory with a []T. Its owner keeps the Type beside it.
//
// The functions with Raw in their names convert to and from an unsafe.Pointer. internal/tests/layout lists the
// packages that may call them.
//
// # Assumptions
//
// The Go specification does not promise the following. Each has a test in this package.
//
//   - A slice consists of a pointer, a length and a capacity, in this order; see [RawSlice].
//   - The length of a map is found in the same way for all map types; see [RawMapLen].
//   - The compiler does not follow an address through an integer operation, and does not move the stack during that
//     operation; see [Borrow].
package erased
