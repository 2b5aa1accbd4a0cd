package hdfs

import (
	"bytes"
	"context"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"testing"

	"github.com/colinmarc/hdfs/v2"

	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/testutil/expect"
)

// traffic counts what a client asks of the servers.
type traffic struct{ nameNodeRequests, dataNodeConnections atomic.Int64 }

func (c *traffic) observe(o *hdfs.ClientOptions) {
	dialNameNode, dialDataNode := o.NamenodeDialFunc, o.DatanodeDialFunc
	o.NamenodeDialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dialNameNode(ctx, network, address)
		return nameNodeConn{conn, c}, err
	}
	o.DatanodeDialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		c.dataNodeConnections.Add(1)
		return dialDataNode(ctx, network, address)
	}
}

type nameNodeConn struct {
	net.Conn
	traffic *traffic
}

// Write counts the headers of requests, each of which names the protocol and a method. The client renews its leases
// every second, so with those requests the count would depend on the speed of the machine.
func (c nameNodeConn) Write(p []byte) (int, error) {
	requests := bytes.Count(p, []byte("hdfs.protocol.ClientProtocol"))
	renewals := bytes.Count(p, []byte("renewLease"))
	c.traffic.nameNodeRequests.Add(int64(requests - renewals))
	return c.Conn.Write(p)
}

func TestRealRequestsOfALargeFile(t *testing.T) {
	const size, ranges = 128 << 20, 16
	where := newReal(t).below()
	content := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	expect.NoError(t, open(t, where).Put(t.Context(), "large", func(w io.Writer) error {
		_, err := w.Write(content)
		return err
	}))

	var counted traffic
	b := open(t, where, counted.observe)
	_, err := b.connect(t.Context())
	expect.NoError(t, err)
	counted.nameNodeRequests.Store(0)
	file := snapshot.File{Name: "large", Size: size, CRC: crc32.Checksum(content, crc32.MakeTable(crc32.Castagnoli))}
	expect.NoError(t, snapshot.VerifyFile(t.Context(), b, "large", file, func(int64) {}))

	// A range needs the file's status and its blocks. The check that the file ends there needs only the status.
	if got, want := counted.nameNodeRequests.Load(), int64(2*ranges+1); got != want {
		t.Errorf("%d requests to the NameNode, want %d", got, want)
	}
	if got := counted.dataNodeConnections.Load(); got != ranges {
		t.Errorf("%d connections to the DataNode, want %d", got, ranges)
	}
}
