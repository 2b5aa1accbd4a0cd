package agg

import "fmt"

// Option configures an aggregator.
type Option func(*options)

type options struct {
	accuracy float64
	err      error
}

func collect(accuracy float64, opts []Option) options {
	o := options{accuracy: accuracy}
	for _, set := range opts {
		set(&o)
	}
	return o
}

// Accuracy sets the relative error of an approximate aggregator, from 0.001 to 0.1. Halving the
// error doubles the memory of a quantile sketch and quadruples the memory of a distinct count. The
// default is 0.01 for quantiles and 0.02 for distinct counts.
func Accuracy(relative float64) Option {
	return func(o *options) {
		if !(relative >= 0.001 && relative <= 0.1) {
			o.err = fmt.Errorf("accuracy %v: it must be between 0.001 and 0.1", relative)
			return
		}
		o.accuracy = relative
	}
}

// Err returns an error if a was created with invalid arguments. It calls the optional method Err()
// error of a. An aggregator that wraps another aggregator can use it to implement that method.
func Err[In, Acc, Out any](a Aggregator[In, Acc, Out]) error {
	if c, ok := a.(interface{ Err() error }); ok {
		return c.Err()
	}
	return nil
}

// Skipped returns the number of inputs, such as NaN, that the accumulator acc of a has ignored. It
// calls the optional method Skipped(*Acc) int64 of a. An aggregator that wraps another aggregator
// can use it to implement that method.
func Skipped[In, Acc, Out any](a Aggregator[In, Acc, Out], acc *Acc) int64 {
	if s, ok := a.(interface{ Skipped(*Acc) int64 }); ok {
		return s.Skipped(acc)
	}
	return 0
}
