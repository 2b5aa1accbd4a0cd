package cell

import (
	"slices"

	"github.com/weirstream/weir/internal/state/entry"
)

const (
	eventTimers      = string(entry.EventTimers)
	processingTimers = string(entry.ProcessingTimers)
)

// TimerKind returns the kind of state that holds the timers of a domain.
func TimerKind(d entry.Domain) entry.Kind {
	if d == entry.ProcessingTime {
		return entry.ProcessingTimers
	}
	return entry.EventTimers
}

// TimerDomains returns the declared time domains of timers, in ascending order.
func (r *Registry) TimerDomains() []entry.Domain { return r.domains }

// DeclareTimers adds a time domain, unless it is declared already.
func (r *Registry) DeclareTimers(d entry.Domain) {
	if !slices.Contains(r.domains, d) {
		r.domains = append(r.domains, d)
		slices.Sort(r.domains)
	}
}
