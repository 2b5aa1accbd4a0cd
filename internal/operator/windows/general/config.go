package general

import (
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/internal/eventtime/windowkind"
	"github.com/weirstream/weir/internal/state/entry"
	"github.com/weirstream/weir/window"
)

// Config describes the windows of an operator. All subtasks share it.
type Config struct {
	Windows windowkind.Assigner
	// Trigger is nil for the default trigger.
	Trigger  window.Trigger
	Lateness time.Duration
	// SkipUnchanged is true with that option of stream. EmptyFor is the argument of stream.EmitEmptyWindows, or 0.
	SkipUnchanged bool
	EmptyFor      time.Duration
	// Replacing is "LatestBy" or "Retract" if the operator has such an option, and thus state that must be removed with
	// the windows; see Host.ForgetBefore.
	Replacing string

	// Kind names the contents in snapshots, and Accumulator is their type.
	Kind        string
	Accumulator reflect.Type
	// Schema describes the contents of a []byte accumulator; see package accschema.
	Schema string
	// Convert returns the conversion from stored accumulators of another format, and their size, or
	// 0 if it varies. kind is their stored Kind. Convert is nil if there is only one format.
	Convert func(stored codec.Format, kind string) (size int, conv entry.Conversion, err error)
	// Incremental is true if merged rows are cheaper to emit than their parts.
	Incremental bool
}

// SetTrigger validates a trigger and sets it, unless it is the default of the windows.
func (c *Config) SetTrigger(t window.Trigger) error {
	if t == nil {
		return errors.New("the trigger is nil")
	}
	if v, ok := t.(interface{ Err() error }); ok && v.Err() != nil {
		return v.Err()
	}
	spec := c.Windows.Spec()
	if spec.Kind == windowkind.Count {
		return errors.New("count windows take no trigger; use window.Global with window.CountTrigger or a trigger of your own")
	}
	if spec.EventTime() && t == window.EventTimeTrigger() || spec.Processing && t == window.ProcessingTimeTrigger() {
		return nil
	}
	c.Trigger = t
	return nil
}

// Check returns an error if the lateness or the trigger does not suit the windows.
func (c *Config) Check() error {
	switch spec := c.Windows.Spec(); {
	case c.Lateness < 0 || c.Lateness%time.Millisecond != 0:
		return fmt.Errorf("allowed lateness %v: it must be a whole number of milliseconds, not negative", c.Lateness)
	case c.Lateness != 0 && !spec.EventTime():
		return fmt.Errorf("AllowedLateness is an option of event-time windows; no record is late for %v", c.Windows)
	case spec.Kind == windowkind.Global && (c.Trigger == nil || isTrigger(c.Trigger, window.ProcessingTimeTrigger())):
		return errors.New("the global window would never fire; pass stream.Trigger a trigger such as window.CountTrigger, " +
			"or window.EventTimeTrigger to fire once at the end of the input")
	case spec.Processing && c.Trigger != nil && isTrigger(c.Trigger, window.EventTimeTrigger()):
		return fmt.Errorf("window.EventTimeTrigger does not suit %v: the wall clock removes these windows without waiting for the watermark; "+
			"use window.ProcessingTimeTrigger, or event-time windows", c.Windows)
	case c.SkipUnchanged && c.Trigger == nil:
		return errors.New("SkipUnchanged applies to early results, but these windows have none; " +
			"pass stream.Trigger a trigger such as window.EarlyProcessingTime")
	}
	return nil
}

// SetReplacing sets Replacing, and returns an error if that option does not suit the windows.
func (c *Config) SetReplacing(option string) error {
	c.Replacing = option
	if !c.Windows.Spec().EventTime() {
		return fmt.Errorf("%s is an option of event-time windows; it does not apply to %v", option, c.Windows)
	}
	if c.isPurging() {
		return c.purgeError()
	}
	return nil
}

func (c *Config) purgeError() error {
	return fmt.Errorf("%s needs windows that keep their contents, but the trigger purges them; "+
		"use a trigger that only fires", c.Replacing)
}

// isPurging reports whether the trigger is a result of window.Purging.
func (c *Config) isPurging() bool {
	return c.Trigger != nil && strings.HasPrefix(c.Trigger.Kind(), "purging(")
}

// FiresByCount reports whether the trigger is window.CountTrigger.
func (c *Config) FiresByCount() bool {
	if c.Trigger == nil {
		return false
	}
	_, parameter := cutParameter(c.Trigger.Kind())
	count, _ := strconv.Atoi(parameter)
	return isTrigger(c.Trigger, window.CountTrigger(count))
}

// Refires reports whether a record can be in several results of one window. It is false for a trigger of the user,
// which may purge or fire only once.
func (c *Config) Refires() bool {
	if c.Trigger == nil {
		return c.Lateness > 0
	}
	return !c.isPurging() && (c.firesEarly() || c.FiresByCount())
}

// FiresEarlyInEventTime reports whether the trigger is window.EarlyEventTime, which needs watermarks
// with windows of any kind.
func (c *Config) FiresEarlyInEventTime() bool { return c.hasIntervalTrigger(window.EarlyEventTime) }

// FiresAlone reports whether the trigger may fire without a watermark. A trigger of the user may.
func (c *Config) FiresAlone() bool {
	return c.Trigger != nil && !isTrigger(c.Trigger, window.EventTimeTrigger()) && !c.FiresEarlyInEventTime()
}

// isTrigger reports whether t is the built-in trigger known, within any number of window.Purging. The
// Kind alone does not tell, because a trigger inherits it from one that it embeds.
func isTrigger(t, known window.Trigger) bool {
	for ; len(known.Kind()) <= len(t.Kind()); known = window.Purging(known) {
		if t == known {
			return true
		}
	}
	return false
}

// The parts of the detail of the state "windows" are "KIND in WINDOWS" and " by TRIGGER".
const (
	windowsPrefix = " in "
	triggerPrefix = " by "
)

func (c *Config) detail() string {
	return c.Kind + windowsPrefix + c.Windows.String() + c.triggerDetail()
}

func (c *Config) triggerDetail() string {
	if c.Trigger == nil {
		return ""
	}
	return triggerPrefix + c.Trigger.Kind()
}
