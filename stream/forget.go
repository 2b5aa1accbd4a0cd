package stream

import (
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/declare"
)

// ForgetWhen makes an operator forget the key of each record for which isRequest returns true. It is an option of
// windows, running aggregates, Dedupe, Match and the temporal joins. A function of your own calls [Ctx.Forget] instead.
//
// A request does not wait for the watermark. The operator first emits the key's results that are due before the request's
// event time, such as those of the windows that have ended, so a backlog gives the results of a live job. It then removes
// all state and timers of the key, with no result, retraction or timeout for the rest. The key's next record starts from
// scratch, even if its time is earlier.
//
// A request is never late and is in no result, but it needs an event time where other records do. Dedupe passes a
// request on, so that the next operators receive it too. The others count it in forgetRequests.
//
// A temporal join takes requests on its first stream, and handles them in the order of event time like other records. A
// request removes the versions up to its own time. LeftTemporalJoin then passes it to the join function, with nil.
//
// T must be the type of the records. For WindowJoin and CoGroup, the option applies to each input that has this type.
// isRequest may be called several times for a record, and all subtasks share it.
func ForgetWhen[T any](isRequest func(T) bool) Option {
	return option{Name: "ForgetWhen", Owners: "windows, running aggregates, Dedupe, Match and temporal joins", Value: predicate(isRequest)}
}

func predicate[T any](holds func(T) bool) declare.Predicate {
	return declare.Predicate{Given: holds, Holds: func(v erased.Ref) bool { return holds(*erased.As[T](v)) }}
}
