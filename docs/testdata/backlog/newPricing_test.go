package pricing

import (
	"testing"

	"github.com/weirstream/weir/streamtest"
)

func TestOrdersThatOvertakeTheirPricesAreBilled(t *testing.T) {
	h := streamtest.KeyedBroadcastProcess(t, Order.CustomerName, newPricing)
	h.Push(Order{"ann", "tea"}, Order{"ann", "cake"})
	h.PushSecond(Price{"tea", 100}, Price{"cake", 20}, Price{"tea", 3})
	h.Push(Order{"ann", "tea"})
	h.Expect(100, 120, 123)
}
