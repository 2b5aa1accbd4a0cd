package async

// keyOrder lets the calls of a key run one after the other. A key is known by its hash, so two keys
// with the same hash also wait for each other, which is rare and costs only time.
type keyOrder struct {
	// last holds the newest admitted call of each key whose calls have not all returned.
	last map[uint32]*call
	// ready are the calls whose predecessors have returned.
	ready []*call
}

// admit reports whether a call can start now. Otherwise takeReady returns the call later.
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

// takeReady returns a call that has waited and can start, or nil.
func (k *keyOrder) takeReady() (c *call) {
	if len(k.ready) > 0 {
		c, k.ready[0] = k.ready[0], nil
		k.ready = k.ready[1:]
	}
	return c
}
