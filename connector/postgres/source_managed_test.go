//go:build long

package postgres

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/weirstream/weir/internal/testutil/expect"
)

// sessionProxy imitates Neon's proxy: each client has a session of its own, but is told another process id.
func sessionProxy(t *testing.T, target string) (address string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	expect.NoError(t, err)
	var running sync.WaitGroup
	serve := func(client net.Conn) {
		defer client.Close()
		server, err := net.Dial("tcp", target)
		if err != nil {
			return
		}
		running.Go(func() {
			_, _ = io.Copy(server, client) // The job reports a broken connection.
			server.Close()
		})
		for header := make([]byte, 5); header[0] != 'K'; {
			if _, err := io.ReadFull(server, header); err != nil {
				return
			}
			body := make([]byte, binary.BigEndian.Uint32(header[1:])-4)
			if _, err := io.ReadFull(server, body); err != nil {
				return
			}
			if header[0] == 'K' {
				body[0] ^= 0x40
			}
			_, _ = client.Write(append(header, body...))
		}
		_, _ = io.Copy(client, server)
	}
	running.Go(func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			running.Go(func() { serve(client) })
		}
	})
	t.Cleanup(func() {
		listener.Close()
		running.Wait()
	})
	return listener.Addr().String()
}

func TestRealSourceBehindASessionProxy(t *testing.T) {
	f := newFollower(newDB(t, followedItems))
	f.through(sessionProxy(t, f.address()))
	f.start().wantLoaded().apply("DELETE FROM items WHERE id = 1")
}

// The functions in the test's schema imitate Aurora, and make the source emit a message each time.
func TestRealSourceIgnoresThePositionOfItsMessage(t *testing.T) {
	db := newDB(t, followedItems+`; CREATE FUNCTION pg_current_wal_flush_lsn() RETURNS pg_lsn RETURN '0/0'::pg_lsn;
		CREATE SEQUENCE messages;
		CREATE FUNCTION pg_logical_emit_message(bool, text, text) RETURNS pg_lsn LANGUAGE sql
			AS $$ SELECT nextval('messages'), pg_catalog.pg_logical_emit_message($1, $2, $3); SELECT 'FFFF/0'::pg_lsn $$`)
	db.url += ",pg_catalog"
	newFollower(db).start().wantLoaded().apply("DELETE FROM items WHERE id = 1")
	db.expect("SELECT is_called::text FROM messages", "true")
}

func TestRealSourceNamesTheGrantThatTheOwnerLacks(t *testing.T) {
	f := newFollower(newDB(t, followedItems))
	f.exec(fmt.Sprintf("CREATE ROLE %s LOGIN REPLICATION PASSWORD 'weir-secret'; GRANT USAGE ON SCHEMA %[1]s TO PUBLIC; ALTER TABLE items OWNER TO %[1]s", f.schema))
	t.Cleanup(func() { f.exec(fmt.Sprintf("DROP OWNED BY %s; DROP ROLE %[1]s", f.schema)) })
	f.settings.URL = func() string { return f.url + "&user=" + f.schema }
	f.start().wantRefused("run: GRANT CREATE ON DATABASE")
	_, remedy, _ := strings.Cut(f.err.Error(), "run: ")
	f.exec(remedy[:strings.Index(remedy, ";")])
	f.start().wantLoaded()
}

func TestRealSourceRefusesAPooler(t *testing.T) {
	db := newPooledDB(t)
	_, err := Slots(t.Context(), URL(db.url))
	wantFatal(t, err, "is a connection pooler")
	db.expect("SELECT current_setting('lock_timeout')", "0")
}
