package logical

import (
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/connector/postgres/internal/client"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestWatchdogEndsOnlyALostConnection(t *testing.T) {
	for name, alive := range map[string]func(server net.Conn, busy *atomic.Bool, read func()){
		"slow link": func(server net.Conn, _ *atomic.Bool, read func()) {
			read()
			for range 100 {
				time.Sleep(30 * time.Second)   //nolint:forbidigo // The time is that of synctest.
				_, _ = server.Write([]byte{0}) // The test checks the other end.
			}
		},
		"busy server": func(_ net.Conn, busy *atomic.Bool, read func()) {
			read()
			busy.Store(true)
			time.Sleep(time.Hour) //nolint:forbidigo // The time is that of synctest.
			busy.Store(false)
		},
		"back-pressure": func(_ net.Conn, _ *atomic.Bool, read func()) {
			time.Sleep(time.Hour) //nolint:forbidigo // The time is that of synctest.
			read()
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var busy atomic.Bool
				near, far := net.Pipe()
				socket, ended := &client.Socket{Conn: near}, make(chan error, 1)
				defer watchdog{socket, "", 45 * time.Second, func(context.Context) bool { return busy.Load() }}.start(t.Context())()
				alive(far, &busy, func() {
					go func() {
						_, err := io.Copy(io.Discard, socket)
						ended <- err
					}()
				})
				synctest.Wait()
				if len(ended) > 0 {
					t.Fatalf("the connection has ended: %v", <-ended)
				}
				time.Sleep(time.Minute) //nolint:forbidigo // The time is that of synctest.
				expect.NoError(t, far.Close())
				if !errors.Is(<-ended, errNoAnswer) {
					t.Error("the connection has outlasted a minute of silence")
				}
			})
		})
	}
}
