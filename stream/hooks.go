package stream

import (
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/weirstream/weir/internal/engine/stage"
	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/operator/function"
)

// bind returns a function with a new context, and finds its hooks. The caller sets the record loops.
//
//go:noinline
func bind[K comparable, Out any](fn any) (*Ctx[K, Out], function.Instance) {
	ctx := &new(struct {
		_   stage.Padding
		ctx Ctx[K, Out]
		_   stage.Padding
	}).ctx
	h := function.Hooks{Function: fn}
	if f, ok := fn.(interface {
		OnTimer(*Ctx[K, Out], time.Time) error
	}); ok {
		h.OnTimer = func(at time.Time) error { return f.OnTimer(ctx, at) }
	}
	if f, ok := fn.(interface{ EndInput(*Ctx[K, Out]) error }); ok {
		h.EndInput = func() error { return f.EndInput(ctx) }
	}
	return ctx, function.Instance{Hooks: completeHooks(h, reflect.TypeOf(ctx)), Call: &ctx.call, Key: erased.RefTo(&ctx.key)}
}

// completeHooks adds the hooks that take no context, and sets Err. ctx is the type of the context.
func completeHooks(h function.Hooks, ctx reflect.Type) function.Hooks {
	fn := h.Function
	if f, ok := fn.(interface{ Initialize(*Runtime) error }); ok {
		h.Initialize = func(c *stage.Context) error { return f.Initialize(&Runtime{c}) }
	}
	if f, ok := fn.(interface{ Open(*Runtime) error }); ok {
		h.Open = func(c *stage.Context) error { return f.Open(&Runtime{c}) }
	}
	if f, ok := fn.(interface{ Snapshot() error }); ok {
		h.Snapshot = f.Snapshot
	}
	if f, ok := fn.(interface{ Close() error }); ok {
		h.Close = f.Close
	}
	runtime := reflect.TypeFor[*Runtime]()
	h.Err = errors.Join(
		checkHook(fn, "Initialize", h.Initialize != nil, runtime),
		checkHook(fn, "Open", h.Open != nil, runtime),
		checkHook(fn, "OnTimer", h.OnTimer != nil, ctx, reflect.TypeFor[time.Time]()),
		checkHook(fn, "Snapshot", h.Snapshot != nil),
		checkHook(fn, "EndInput", h.EndInput != nil, ctx),
		checkHook(fn, "Close", h.Close != nil),
	)
	return h
}

// checkHook returns an error if a hook was not found although a method has its name, because that method
// would never be called.
func checkHook(fn any, name string, found bool, parameters ...reflect.Type) error {
	v := reflect.ValueOf(fn)
	if found || !v.IsValid() {
		return nil
	}
	if !v.MethodByName(name).IsValid() {
		if _, ok := reflect.PointerTo(v.Type()).MethodByName(name); ok {
			return fmt.Errorf("method %s has the name of a hook and the receiver *%T, but the constructor returns %T; return a pointer", name, fn, fn)
		}
		return nil
	}
	return fmt.Errorf("method %s of %T has the name of a hook but the type %v; the hook must be %v",
		name, fn, v.MethodByName(name).Type(), reflect.FuncOf(parameters, []reflect.Type{reflect.TypeFor[error]()}, false))
}
