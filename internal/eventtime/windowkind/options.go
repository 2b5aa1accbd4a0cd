package windowkind

import (
	"errors"
	"fmt"
	"time"
)

// Option is a window.Option.
type Option func(*shape) error

// Offset implements window.Offset.
func Offset(d time.Duration) Option {
	return func(a *shape) (err error) {
		a.offset, err = millis("window offset", d)
		return err
	}
}

// ProcessingTime implements window.ProcessingTime.
func ProcessingTime() Option {
	return func(a *shape) error {
		a.spec.Processing = true
		return nil
	}
}

// EmitPartialAtEnd implements window.EmitPartialAtEnd.
func EmitPartialAtEnd() Option {
	return func(a *shape) error {
		a.spec.Partial = true
		return nil
	}
}

// apply applies options and checks that they suit the kind of the windows.
func (a *shape) apply(opts []Option) error {
	for i, o := range opts {
		if o == nil {
			return fmt.Errorf("window option %d is nil", i+1)
		}
		if err := o(a); err != nil {
			return err
		}
	}
	switch s := a.spec; {
	case a.offset != 0 && (s.Kind == Session || s.Kind == Custom || !s.Timed()):
		return errors.New("window.Offset applies only to tumbling, sliding, cumulative and calendar windows")
	case s.Processing && !s.Timed():
		return errors.New("window.ProcessingTime does not apply to count windows")
	case s.Partial && s.Timed():
		return errors.New("window.EmitPartialAtEnd applies only to count windows; remove it, because other windows always fire at the end of the input")
	}
	return nil
}
