package jobcontext

// KeyOrder states whether the result of the sink that embeds it depends on the order of the records of a key. It gives
// that sink no exported method. The zero value means that it does not.
type KeyOrder struct{ matters bool }

// KeyOrderMatters returns the KeyOrder with that answer.
func KeyOrderMatters(matters bool) KeyOrder { return KeyOrder{matters} }

func (o KeyOrder) needsKeyOrder() bool { return o.matters }

// NeedsKeyOrder returns the answer of a sink's KeyOrder, or false if it has none.
func NeedsKeyOrder(sink any) bool {
	o, ok := sink.(interface{ needsKeyOrder() bool })
	return ok && o.needsKeyOrder()
}
