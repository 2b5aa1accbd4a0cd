package window

import (
	"time"

	"github.com/weirstream/weir/internal/eventtime/windowkind"
)

// Option configures an Assigner.
type Option option

type option = windowkind.Option

func convert(opts []Option) []option {
	converted := make([]option, len(opts))
	for i, o := range opts {
		converted[i] = option(o)
	}
	return converted
}

// Offset shifts all windows by d, which may be negative. Its magnitude must be less than the slide
// (for tumbling windows, the size). By default windows are aligned to the epoch in UTC. For
// example, Tumbling(24*time.Hour, Offset(-8*time.Hour)) yields the days of a time zone eight hours
// ahead of UTC. For Tumbling, Sliding and Cumulative, the offset is fixed and does not follow
// daylight-saving time.
//
// For Days, Weeks and Months, d is measured on the local clock: Days(zone, Offset(6*time.Hour)) begins
// each day at 06:00, in summer and in winter. If the clocks skip that time, the window begins when
// they change. If they repeat it, the window begins at the first occurrence. The magnitude of d
// must be less than 24 hours for Days, 7 days for Weeks, and 28 days for Months.
//
// Offset does not apply to sessions, count windows and By.
func Offset(d time.Duration) Option { return Option(windowkind.Offset(d)) }

// ProcessingTime assigns each record by the wall clock at its arrival instead of by its event time. A window fires when
// the clock reaches its end, when the input ends or when the job is drained. No record is late. The option does not
// apply to count windows.
func ProcessingTime() Option { return Option(windowkind.ProcessingTime()) }

// EmitPartialAtEnd makes incomplete count windows fire when the input ends or the job is drained. It does not apply to
// other windows, which always fire then.
func EmitPartialAtEnd() Option { return Option(windowkind.EmitPartialAtEnd()) }
