package declare

import (
	"reflect"
	"slices"

	"github.com/weirstream/weir/internal/gotype/erased"
)

// TakeForgetWhen takes the options stream.ForgetWhen for the first n inputs. It returns the function of each input, or
// nil. An option applies to each of these inputs that has its type.
func (c *Call) TakeForgetWhen(n int) (isRequest [2]func(erased.Ref) bool) {
	for _, o := range c.takeIf(func(o Option) bool { return o.Name == "ForgetWhen" }) {
		p := o.Value.(Predicate)
		given := reflect.ValueOf(p.Given)
		fits := func(in Input) bool { return in.Records.Reflect == given.Type().In(0) }
		c.Require(!given.IsNil(), "the function of ForgetWhen")
		if !slices.ContainsFunc(c.In[:n], fits) {
			c.Failf("the function of ForgetWhen has the type %T, but the records have the type %v", p.Given, c.In[0].Records)
		}
		if c.In[0].Keys.Size == 0 {
			c.Failf("ForgetWhen needs a stream with keys; without them, one record would remove the state of all records")
		}
		for i, in := range c.In[:n] {
			if fits(in) {
				isRequest[i] = p.Holds
			}
		}
		c.Describe("forgets keys", true)
	}
	c.Forgets = isRequest
	return isRequest
}

// ForgetOnRequest takes stream.ForgetWhen for an operator that leaves the requests to the kit. It follows Keyed.
func (c *Call) ForgetOnRequest() { c.Factory.Forgets = c.TakeForgetWhen(len(c.In)) }
