// Package invariants switches on checks that are too expensive for production.
//
// Put a check inside "if invariants.Enabled", and keep its data in a [Value]. Without the build tag
// invariants the compiler removes both, and the check does not count against inlining.
package invariants
