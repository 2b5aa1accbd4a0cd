package deepcopy

import (
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/internal/gotype/erased"
	"github.com/weirstream/weir/internal/gotype/typewalk"
)

// Values from these sizes on are copied once per batch, because many records may refer to one table.
const (
	largeSliceBytes = 4 << 10
	largeMapEntries = 64
)

// Copier copies the records of one type. It is not safe for concurrent use.
type Copier struct {
	records *erased.Type
	root    *plan
	// plans holds nil for a type that needs no copy.
	plans map[reflect.Type]*plan
	// copies maps the originals of this batch that are large, or may be part of a cycle, to their copies.
	copies map[original]unsafe.Pointer
}

// plan copies the values of one type.
type plan struct {
	// detach replaces all references of the value at p with references to copies.
	detach func(p unsafe.Pointer)
}

// original identifies a map, the target of a pointer or the elements of a slice.
type original struct {
	plan    *plan
	address unsafe.Pointer
	length  int
}

// New returns nil if records of the type need no copy.
func New(records *erased.Type) *Copier {
	if !Needed(records.Reflect) {
		return nil
	}
	c := &Copier{records: records, plans: map[reflect.Type]*plan{}, copies: map[original]unsafe.Pointer{}}
	c.root = c.planOf(records.Reflect)
	return c
}

// Detach turns records that are assignments of others into deep copies. It only reads the memory that they have shared.
func (c *Copier) Detach(records erased.Slice) {
	c.root.detachAll(records.RawFirst(), records.Len, c.records.Size)
	clear(c.copies)
}

// detachAll detaches n consecutive values. p may be nil.
func (p *plan) detachAll(first unsafe.Pointer, n int, size uintptr) {
	if p == nil {
		return
	}
	for i := range n {
		p.detach(unsafe.Add(first, uintptr(i)*size))
	}
}

// planOf returns nil if t needs no copy. The plan of a recursive type is complete only when the outermost call returns.
func (c *Copier) planOf(t reflect.Type) *plan {
	if p, ok := c.plans[t]; ok {
		return p
	}
	if !Needed(t) {
		c.plans[t] = nil
		return nil
	}
	p := new(plan)
	c.plans[t] = p
	switch t.Kind() {
	case reflect.Struct:
		p.detach = c.planStruct(t)
	case reflect.Array:
		element, n, size := c.planOf(t.Elem()), t.Len(), t.Elem().Size()
		p.detach = func(at unsafe.Pointer) { element.detachAll(at, n, size) }
	case reflect.Pointer:
		p.detach = c.planPointer(p, t)
	case reflect.Slice:
		p.detach = c.planSlice(p, t)
	case reflect.Map:
		p.detach = c.planMap(p, t)
	default:
		p.detach = c.planInterface(t)
	}
	return p
}

func (c *Copier) planStruct(t reflect.Type) func(unsafe.Pointer) {
	type field struct {
		*plan
		offset uintptr
		// isReference is true if the field refers to nothing whenever its first word is nil.
		isReference bool
	}
	var fields []field
	for f := range t.Fields() {
		if p := c.planOf(f.Type); p != nil && !typewalk.IsMessageCache(t, f) {
			kind := f.Type.Kind()
			fields = append(fields, field{p, f.Offset, kind != reflect.Struct && kind != reflect.Array})
		}
	}
	return func(at unsafe.Pointer) {
		for _, f := range fields {
			if p := unsafe.Add(at, f.offset); !f.isReference || *(*unsafe.Pointer)(p) != nil {
				f.detach(p)
			}
		}
	}
}

func (c *Copier) planPointer(self *plan, t reflect.Type) func(unsafe.Pointer) {
	target := t.Elem()
	if typewalk.ClonesMessage(target) && !typewalk.IsPlainMessage(target) {
		return func(at unsafe.Pointer) {
			if pointer := (*unsafe.Pointer)(at); *pointer != nil {
				*pointer = typewalk.CloneMessage(target, *pointer)
			}
		}
	}
	memory, inner, remembers := newSlab(target), c.planOf(target), mayCycle(t)
	assign := memory.assignOne
	if typewalk.IsMessage(target) {
		assign = planMessageFields(target)
	}
	return func(at unsafe.Pointer) {
		pointer := (*unsafe.Pointer)(at)
		from := original{plan: self, address: *pointer}
		if from.address == nil || remembers && c.recall(from, pointer) {
			return
		}
		to := memory.allocate(1)
		assign(to, from.address)
		*pointer = to
		if remembers {
			c.copies[from] = to
		}
		inner.detachAll(to, 1, 0)
	}
}

// planMessageFields returns the assignment of a Protobuf message. It omits the caches, which an encoder in another
// goroutine may be writing.
func planMessageFields(t reflect.Type) func(to, from unsafe.Pointer) {
	type field struct {
		*slab
		offset uintptr
	}
	var fields []field
	for f := range t.Fields() {
		if !typewalk.IsMessageCache(t, f) {
			fields = append(fields, field{newSlab(f.Type), f.Offset})
		}
	}
	return func(to, from unsafe.Pointer) {
		for _, f := range fields {
			f.assignOne(unsafe.Add(to, f.offset), unsafe.Add(from, f.offset))
		}
	}
}

// recall sets *to if the original has a copy in this batch.
func (c *Copier) recall(from original, to *unsafe.Pointer) bool {
	copied, ok := c.copies[from]
	if ok {
		*to = copied
	}
	return ok
}

func (c *Copier) planSlice(self *plan, t reflect.Type) func(unsafe.Pointer) {
	memory, element, cycles := newSlab(t.Elem()), c.planOf(t.Elem()), mayCycle(t)
	return func(at unsafe.Pointer) {
		s := erased.RawSlice(at)
		s.Cap = s.Len // An append must reach neither the original nor the next value of the slab.
		bytes := uintptr(s.Len) * memory.size
		if bytes == 0 {
			return
		}
		from := original{self, s.RawFirst(), s.Len}
		remembers := cycles || bytes >= largeSliceBytes
		var to unsafe.Pointer
		if remembers && c.recall(from, &to) {
			s.SetRawFirst(to)
			return
		}
		to = memory.allocate(s.Len)
		memory.assign(to, from.address, s.Len)
		s.SetRawFirst(to)
		if remembers {
			c.copies[from] = to
		}
		element.detachAll(to, s.Len, memory.size)
	}
}

func (c *Copier) planInterface(t reflect.Type) func(unsafe.Pointer) {
	return func(at unsafe.Pointer) {
		if v := reflect.NewAt(t, at).Elem(); !v.IsNil() {
			if copied, ok := c.copyDynamic(v.Elem()); ok {
				v.Set(copied)
			}
		}
	}
}

// copyDynamic copies the value in an interface. ok is false if it needs no copy.
func (c *Copier) copyDynamic(v reflect.Value) (copied reflect.Value, ok bool) {
	p := c.planOf(v.Type())
	if p == nil {
		return reflect.Value{}, false
	}
	variable := reflect.New(v.Type())
	variable.Elem().Set(v)
	p.detach(variable.UnsafePointer())
	return variable.Elem(), true
}
