// Package reduction finds out whether a reduce function has failed because of the stored value. The
// first record of a key is stored without a call of the function, so a bad record can become that value.
package reduction

import "fmt"

// CheckStored must be deferred directly, around a call of a reduce function after which *returned is
// set. If the call panics, CheckStored calls reduceStored, which reduces the stored value with itself.
// If that panics too, the panic becomes a panic of the engine, so that the good records of the key are
// not diverted.
func CheckStored(returned *bool, reduceStored func()) {
	if *returned || !panics(reduceStored) {
		return
	}
	p := recover()
	cause, ok := p.(error)
	if !ok {
		cause = fmt.Errorf("%v", p)
	}
	panic(fmt.Errorf("%w; the function also fails on the stored value, so correct the function", cause))
}

func panics(f func()) (panicked bool) {
	defer func() { panicked = recover() != nil }()
	f()
	return false
}
