//go:build unix && (long || killpoints)

package killmatrix

import (
	"context"
	"flag"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/weirstream/weir/internal/base/backoff"
	"github.com/weirstream/weir/internal/testutil/tcpproxy"
)

var pooled = flag.Bool("pooled", false, "connect to the server of -postgres through its PgBouncer, beside other clients")

// runNeighbors uses the job's pool until the test ends. It fails the test if a statement fails or sees
// a setting of the job.
func (o tableOutput) runNeighbors() {
	o.exec(fmt.Sprintf("ALTER DATABASE %[1]s SET statement_timeout = '1h'; ALTER DATABASE %[1]s SET synchronous_commit = off", pgx.Identifier{o.names.numbered}.Sanitize()))
	ctx := context.WithoutCancel(o.Context())
	var wg sync.WaitGroup
	o.Cleanup(wg.Wait)
	for range 2 {
		conn, err := pgx.Connect(ctx, o.jobURL)
		if err != nil {
			o.Fatal(err)
		}
		wg.Go(func() {
			defer conn.Close(ctx)
			// The pause lets the job and the neighbor exchange their server processes.
			for backoff.Sleep(o.Context(), 20*time.Millisecond) {
				var settings string
				err := conn.QueryRow(ctx, `SELECT concat_ws('|', current_setting('application_name'), current_setting('statement_timeout'),
					current_setting('synchronous_commit')) FROM pg_sleep(0.05)`, pgx.QueryExecModeSimpleProtocol).Scan(&settings)
				if err != nil || settings != "|1h|off" {
					o.Errorf("another client of the pool has the settings %q and the error %v", settings, err)
					return
				}
				all.neighborStatements.Add(1)
			}
		})
	}
}

// privatePostgres starts a server with the command start or replica, and returns its directory and address.
func privatePostgres(t *testing.T, command string, args ...string) (dir, address string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	listener.Close()
	dir, address = t.TempDir(), listener.Addr().String()
	postgresScript(t, append([]string{command, dir, portOf(address)}, args...)...)
	t.Cleanup(func() { postgresScript(t, "remove", dir) })
	return dir, address
}

func portOf(address string) string {
	_, port, _ := net.SplitHostPort(address)
	return port
}

// The primary server goes silent, and a replica that lacks its last five seconds is promoted. The job keeps
// running through the first failover. Around the second, it is killed repeatedly.
func TestReplicaIsPromoted(t *testing.T) {
	needSink(t, postgresWriteAhead, postgresMulti)
	const lag = 5 * time.Second
	eachSeed(t, func(t *testing.T, seed uint64) {
		primary, address := privatePostgres(t, "start")
		defer func(dir string) { *postgresDir = dir }(*postgresDir)
		*postgresDir = primary
		c := newCampaignAt(t, seed, 60_000, 200)
		c.flags = append(c.flags, "-retain", "1m")
		o, front := c.output.(tableOutput), tcpproxy.New(t, address)
		o.jobURL = strings.Replace(o.url, address, front.Address, 1)
		c.output = o
		count := func() int64 { return query(o, "SELECT count(*) FROM numbered", pgx.RowTo[int64])[0] }
		for _, killed := range []bool{false, true} {
			replication := tcpproxy.New(t, address)
			replica, replicaAddress := privatePostgres(t, "replica", portOf(replication.Address))
			p := c.start("")
			runUntil := func(what string, limit time.Duration, condition func() bool) {
				for began := time.Now(); !condition(); backoff.Sleep(t.Context(), 200*time.Millisecond) {
					drain(p)
					if time.Since(began) > limit {
						t.Fatalf("waited %v for %s\n%s", limit, what, p.tail())
					}
				}
			}
			before := count()
			runUntil("rows and replication", time.Minute, func() bool {
				return count() > before && query(o, "SELECT count(*) > 0 FROM pg_stat_replication WHERE state = 'streaming'", pgx.RowTo[bool])[0]
			})
			replication.Delay(lag)
			delayed := time.Now()
			runUntil("the lag", time.Minute, func() bool { return time.Since(delayed) > lag+2*time.Second })
			if killed {
				c.want(p, p.kill(t), -1)
				all.kills.Add(1)
				c.killAtRandom()
			}
			front.FailOver("")
			replication.FailOver("")
			published := count()
			postgresScript(t, "crash", primary)
			postgresScript(t, "promote", replica)
			all.serverCrashes.Add(1)
			o.url = strings.Replace(o.url, address, replicaAddress, 1)
			c.output = o
			primary = replica
			address = replicaAddress
			lost := published - count()
			if lost <= 0 {
				t.Fatal("the failover has lost no row")
			}
			front.FailOver(address)
			if killed {
				for range 4 {
					c.killAtRandom()
				}
				p = c.start("")
			}
			began := time.Now()
			runUntil("new rows", 30*time.Second, func() bool { return count() > published })
			t.Logf("the failover has lost %d rows, and the job has caught up after %v", lost, time.Since(began))
			c.want(p, p.kill(t), -1)
			all.kills.Add(1)
		}
		c.conclude()
	})
}

// No kill point is inside a statement, where a paused process holds a connection of the pool and its locks.
func TestPausesInThePool(t *testing.T) {
	if !*pooled {
		t.Skip("needs -pooled")
	}
	eachSeed(t, func(t *testing.T, seed uint64) {
		c := newCampaign(t, seed, 60_000)
		c.shared = true
		for range *kills {
			if !c.pauseAndReplace(killCase{}) {
				t.Fatal("the process has ended before its pause")
			}
		}
		c.conclude()
	})
}
