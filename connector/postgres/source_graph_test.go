package postgres_test

import (
	"slices"
	"testing"

	"github.com/weirstream/weir/connector/postgres"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/table"
)

func TestTableIsOneCall(t *testing.T) {
	type order struct{ Cents int64 }
	j := stream.NewJob("shop")
	db := postgres.Open(j, "db", postgres.URL("postgres://localhost/shop"))
	table.Serve(postgres.Table[int64, order](db, "public.orders"), "served", nil)
	g, err := j.Build()
	if err != nil {
		t.Fatal(err)
	}
	var calls []string
	for _, n := range g.Nodes {
		calls = append(calls, n.CallID())
	}
	if want := []string{"db", "db-public.orders", "db-public.orders", "served"}; !slices.Equal(calls, want) {
		t.Errorf("the operators belong to the calls %q, want %q", calls, want)
	}
}
