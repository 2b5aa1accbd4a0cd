package stream

import (
	"fmt"
	"reflect"

	"github.com/weirstream/weir/internal/operator"
)

// LateFirstTo sends the late records of the first stream of a join to a side output instead of
// dropping them; read it with SideOutput. The metric of late records still counts them. If both
// streams have the same type, LateSecondTo may use the same tag.
func LateFirstTo[A any](tag Tag[A]) Option {
	return lateInput{tag.name, reflect.TypeFor[A](), operator.NewSide[A]}.named(lateInputOptions[0])
}

// LateSecondTo is LateFirstTo for the second stream.
func LateSecondTo[B any](tag Tag[B]) Option {
	return lateInput{tag.name, reflect.TypeFor[B](), operator.NewSide[B]}.named(lateInputOptions[1])
}

// lateInputOptions holds the name of the option for each input.
var lateInputOptions = [2]string{"LateFirstTo", "LateSecondTo"}

// lateInput is the value of LateFirstTo and LateSecondTo.
type lateInput struct {
	tag     string
	records reflect.Type
	side    func() operator.Side
}

func (l lateInput) named(name string) Option {
	return specificOption{name: name, owners: "operators that join two streams by event time", value: l}
}

// declareLateInputs takes the options LateFirstTo and LateSecondTo, declares their side outputs,
// and makes f refuse all other tags. first and second are the record types of the inputs. It
// returns the tag of each input, or "" if there is none. LateTo is an error.
func (s *settings) declareLateInputs(j *Job, f *operator.Factory, first, second reflect.Type) (tags [2]string) {
	if s.lateTag != "" {
		j.failf(s.Site, "operator %q: LateTo is an option of operators with one input; use LateFirstTo and LateSecondTo", s.Node.ID)
	}
	for i, records := range [2]reflect.Type{first, second} {
		v, ok := s.take(lateInputOptions[i])
		if !ok {
			continue
		}
		l := v.(lateInput)
		tags[i] = l.tag
		if l.records != records {
			j.failf(s.Site, "operator %q: the tag of %s has the type %v, but the records have the type %v", s.Node.ID, lateInputOptions[i], l.records, records)
		} else if err := f.DeclareSide(l.tag, l.side); err != nil {
			j.failf(s.Site, "operator %q: %s: %w", s.Node.ID, lateInputOptions[i], err)
		}
	}
	f.AcceptSide = func(tag string) error {
		if tag != tags[0] && tag != tags[1] {
			return fmt.Errorf("nothing is emitted to tag %q: pass it to LateFirstTo or LateSecondTo", tag)
		}
		return nil
	}
	return tags
}
