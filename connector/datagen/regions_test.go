//go:build long

package datagen_test

import (
	"fmt"
	"testing"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/datagen"
	"github.com/weirstream/weir/internal/testutil/jobtest"
)

// Readers fail individually while the other readers keep running.
func TestRegionsFail(t *testing.T) {
	var want []string
	for i := range 900 {
		want = append(want, fmt.Sprint(i))
	}
	jobtest.RegionsFail(t, func() connector.Source[string, datagen.Split, datagen.Enumeration] {
		return datagen.FromSlice(want)
	}, want)
}
