// Package entry defines the memory layout of a state entry and the cursor that points at the
// current entry. It is the contract between packages state and cell, which read and write
// entries, and the backends, which store them.
//
// One entry holds all state of one operator for one key:
//
//	offset 0  uint32  hash of the key
//	offset 4  uint32  bits: Used, Displaced, and one presence bit per field
//	offset 8  key     inline (see the backend)
//	then      fields  each at an offset that is a multiple of 8
//
// The garbage collector does not scan entries, so they must not contain Go pointers.
// Variable-size parts are stored in a memory.Arena and referenced by handles.
//
// An operator first creates a Field for each state. The backend calls Plan once to assign the
// offsets, and then sets Cursor.P before each call of user code.
package entry
