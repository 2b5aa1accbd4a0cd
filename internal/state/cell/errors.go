package cell

import "errors"

// Package state publishes and documents these errors.
var (
	ErrNoKey        = errors.New("state: no key is current; keyed state can be used only while a record or a timer is processed")
	ErrNil          = errors.New("state: nil cannot be kept; use Clear or leave it out")
	ErrNoGroup      = errors.New("the key group does not belong to this subtask")
	ErrIncompatible = errors.New("incompatible state")
)
