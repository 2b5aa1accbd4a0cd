package stream

import (
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/declare"
)

// LateFirstTo sends the late records of the first stream of a join to a side output instead of
// dropping them; read it with SideOutput. The metric of late records still counts them. If both
// streams have the same type, LateSecondTo may use the same tag.
func LateFirstTo[A any](tag Tag[A]) Option {
	return lateInput(0, declare.Side{Tag: tag.name, Records: erased.Of[A]()})
}

// LateSecondTo is LateFirstTo for the second stream.
func LateSecondTo[B any](tag Tag[B]) Option {
	return lateInput(1, declare.Side{Tag: tag.name, Records: erased.Of[B]()})
}

func lateInput(input int, side declare.Side) Option {
	return option{Name: declare.LateOptions[input], Owners: "operators that join two streams by event time", Value: side}
}
