package main

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
)

// connections is enough for the queries that are due at the same time.
const connections = 16

// compareWithQueries measures Get and a prepared query by primary key in the same run of the saturated job.
func compareWithQueries(w workload, perSecond int, url string) error {
	ctx, idle := context.Background(), make(chan *pgx.Conn, connections)
	for i := range connections {
		conn, err := pgx.Connect(ctx, url)
		if err != nil {
			return err
		}
		defer conn.Close(ctx)
		if i == 0 {
			_, err = conn.Exec(ctx, `DROP TABLE IF EXISTS revenue; CREATE TABLE revenue (region text PRIMARY KEY, orders bigint, cents bigint, largest bigint);
				INSERT INTO revenue SELECT 'region-' || i, i, i, i FROM generate_series(0, 99) i; ANALYZE revenue`)
		}
		if err == nil {
			_, err = conn.Prepare(ctx, "get", "SELECT orders, cents, largest FROM revenue WHERE region = $1")
		}
		if err != nil {
			return err
		}
		idle <- conn
	}
	_, err := runServed(w, perSecond, &reads{name: "SELECT", read: func(region string) (time.Duration, error) {
		conn := <-idle // The wait for a connection counts only from the time at which the read was due.
		defer func() { idle <- conn }()
		var r revenue
		begin := time.Now()
		err := conn.QueryRow(ctx, "get", region).Scan(&r.Orders, &r.Cents, &r.Largest)
		return time.Since(begin), err
	}})
	return err
}
