package async

import "github.com/weirstream/weir/internal/operator/async/retryslots"

// Key identifies the key of a record. Only Config.Later needs the encoding. Without it, two keys with the same hash
// wait for each other, which is rare and costs only time.
type Key = retryslots.Key

// keyOrder lets the calls of a key run one after the other.
type keyOrder struct {
	// last holds the newest admitted call of each key whose calls have not all returned.
	last map[Key]*call
	// ready are the calls whose predecessors have returned.
	ready callFIFO
}

// admit reports whether a call can start now. Otherwise it joins ready later.
func (k *keyOrder) admit(c *call) bool {
	previous := k.last[c.key]
	k.last[c.key] = c
	if previous != nil {
		previous.successor = c
	}
	return previous == nil
}

// returned notes that the function has returned from the last attempt of a call.
func (k *keyOrder) returned(c *call) {
	if c.successor == nil {
		delete(k.last, c.key)
		return
	}
	k.ready, c.successor = append(k.ready, c.successor), nil
}

// callFIFO is a queue of calls.
type callFIFO []*call

func (f *callFIFO) push(c *call) { *f = append(*f, c) }

// pop returns the oldest call, or nil.
func (f *callFIFO) pop() (c *call) {
	if len(*f) > 0 {
		c, (*f)[0] = (*f)[0], nil
		*f = (*f)[1:]
	}
	return c
}
