package stage

// InPlace returns the receiver of a graph.Edge with InPlace that is chained. It adds the keys and their hashes
// to each batch, and passes it to the keyed operator to.
func (e *HashEdge) InPlace(to *Receiver) *Receiver {
	w := &hashWriter{edge: e}
	keyed := new(Rows)
	return &Receiver{Receive: func(b *Rows) error {
		if err := w.hashKeys(b); err != nil {
			return err
		}
		*keyed = Rows{Layout: e.layout, Vals: b.Vals, Times: b.Times, Keys: w.keys, Hashes: w.hashes}
		err := to.Receive(keyed)
		// The batch belongs to the producer, and must not be kept alive.
		*keyed = Rows{}
		w.releaseKeys()
		return err
	}}
}
