package connector_test

import (
	"errors"
	"fmt"

	"github.com/weirstream/weir/connector"
)

// A connector or a function marks an error that no restart can fix.
func ExampleFatal() {
	err := connector.Fatal(errors.New("the table does not exist"))
	fmt.Println(err, errors.Is(err, connector.ErrFatal))
	// Output: the table does not exist true
}
