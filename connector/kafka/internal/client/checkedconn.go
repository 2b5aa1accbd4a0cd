package client

// This file asks each new connection for the id of its cluster. The client library has no hook that shows a response,
// and only brokers from Kafka 4.4 on refuse a client that expects another cluster (KIP-1242), and only if they are not
// its seed. A request on the same connection costs one round trip and no login, and no other server can answer it.

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

const (
	// A request begins with its size, its key and its version. A response begins with its size and the correlation id.
	sizeLength, keyAt, versionAt, requestStart = 4, 4, 6, 8
	responseBodyAt                             = 8
	// metadataWithID is the first version of Metadata that has the cluster's id.
	metadataWithID = 2
	// maxCheckAnswer bounds the memory for a response. The list of 10,000 brokers has about 1 MB.
	maxCheckAnswer = 16 << 20
)

// checkedConn sends a Metadata request before the first request that follows the handshake, and fails that request
// unless admit accepts the cluster's id. The protocol has each step of a handshake wait for its answer, so no response
// is outstanding at that moment. The library passes each request to one call of Write.
type checkedConn struct {
	net.Conn
	// admit gets "" for a server without an id.
	admit       func(id string) error
	clientID    string
	maxVersions *kversion.Versions // may be nil
	// unacknowledged is true if Produce has no response. The library then reads all the time, to discard errors.
	unacknowledged bool

	// checked is true once the check is over, and redirected if its answer was REBOOTSTRAP_REQUIRED.
	checked, redirected atomic.Bool
	// failure is set if the server has not answered the request for the id. Nothing is forwarded after that.
	failure atomic.Pointer[error]

	mu sync.Mutex
	// versionsAnswer has the bytes that were read since a request for ApiVersions. It is nil after any other request.
	versionsAnswer []byte
	// versionsAsked is the version of that request.
	versionsAsked int16
	// versions is nil until the broker has listed its versions.
	versions *kversion.Versions
}

func (c *checkedConn) Read(p []byte) (int, error) {
	if err := c.failure.Load(); err != nil {
		return 0, *err
	}
	n, err := c.Conn.Read(p)
	if c.checked.Load() {
		return n, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.versionsAnswer != nil && len(c.versionsAnswer) < maxCheckAnswer {
		c.versionsAnswer = append(c.versionsAnswer, p[:n]...)
	}
	return n, err
}

// SetWriteDeadline also bounds the wait for the id, which is a part of Write.
func (c *checkedConn) SetWriteDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.checked.Load() {
		return c.Conn.SetWriteDeadline(t)
	}
	return c.SetDeadline(t)
}

func (c *checkedConn) Write(request []byte) (int, error) {
	if len(request) < requestStart {
		return c.Conn.Write(request)
	}
	key := kmsg.Key(binary.BigEndian.Uint16(request[keyAt:]))
	version := int16(binary.BigEndian.Uint16(request[versionAt:]))
	if !c.checked.Load() && !c.continuesHandshake(key, version) {
		if err := c.check(key); err != nil {
			return 0, err
		}
	}
	switch {
	case c.failure.Load() != nil:
		// The request would have met this failure in Read, where the library recognizes a broker that wants a login.
		return len(request), nil
	case c.redirected.Load() && key != kmsg.Metadata:
		// The library obeys the code only in an answer to its own request, which it sends after a failure.
		return 0, failedDial(redirectedError{})
	}
	return c.Conn.Write(request)
}

// check asks for the id before a request with the key, and returns the error of admit.
func (c *checkedConn) check(key kmsg.Key) error {
	// After the first version of SASLHandshake, the login continues without the framing of requests.
	isUnacknowledgedProduce := key == kmsg.Produce && c.unacknowledged
	if key == kmsg.SASLHandshake || isUnacknowledgedProduce {
		c.endCheck()
		return nil
	}
	about, err := c.ask()
	if err != nil {
		c.failure.Store(&err)
	} else if err := c.admit(about.id); err != nil {
		return err
	}
	c.redirected.Store(about.redirects)
	c.endCheck()
	return nil
}

// redirectedError is the cause of a request that was not sent, because its server has answered REBOOTSTRAP_REQUIRED.
// It does not wrap that code, which would fail a producer's records.
type redirectedError struct{}

func (redirectedError) Temporary() bool { return true }

func (redirectedError) Error() string {
	return "the server sends its clients back to the bootstrap servers (REBOOTSTRAP_REQUIRED)"
}

// serverInfo is the part of a response to Metadata that the check needs. id is empty if the server has none.
type serverInfo struct {
	id        string
	redirects bool
}

// continuesHandshake notes a request, and reports whether it is a step of the handshake.
func (c *checkedConn) continuesHandshake(key kmsg.Key, version int16) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.versionsAnswer != nil {
		c.versions = parseVersions(c.versionsAnswer, c.versionsAsked)
		c.versionsAnswer = nil
	}
	if key == kmsg.ApiVersions && c.versions == nil { // It is repeated if the broker lacks the request's version.
		c.versionsAnswer, c.versionsAsked = []byte{}, version
		return true
	}
	beginsFramedLogin := key == kmsg.SASLHandshake && version > 0
	return key == kmsg.SASLAuthenticate || beginsFramedLogin
}

// parseVersions returns the versions in a whole response to ApiVersions, or nil if it is a refusal or is invalid.
func parseVersions(answer []byte, version int16) *kversion.Versions {
	resp := kmsg.ApiVersionsResponse{Version: version}
	if len(answer) < responseBodyAt || resp.ReadFrom(answer[responseBodyAt:]) != nil || resp.ErrorCode != 0 {
		return nil
	}
	return kversion.FromApiVersionsResponse(&resp)
}

// ask sends the Metadata request. It returns the zero value if the server cannot be asked.
func (c *checkedConn) ask() (serverInfo, error) {
	req := brokersRequest()
	req.Version = c.metadataVersion(req.MaxVersion())
	if req.Version < metadataWithID {
		return serverInfo{}, nil
	}
	formatter := kmsg.NewRequestFormatter(kmsg.FormatterClientID(c.clientID))
	if _, err := c.Conn.Write(formatter.AppendRequest(nil, req, 0)); err != nil {
		return serverInfo{}, err
	}
	answer, err := c.readAnswer()
	if err != nil {
		return serverInfo{}, err
	}
	return parseServerInfo(answer, req.Version), nil
}

// metadataVersion returns the newest version of Metadata that the broker and the user allow, or -1.
func (c *checkedConn) metadataVersion(newest int16) int16 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.versions == nil {
		return -1
	}
	for _, allowed := range []*kversion.Versions{c.versions, c.maxVersions} {
		if allowed != nil {
			most, _ := allowed.LookupMaxKeyVersion(int16(kmsg.Metadata))
			newest = min(newest, most)
		}
	}
	return newest
}

// readAnswer returns the next response, without its size.
func (c *checkedConn) readAnswer() ([]byte, error) {
	var size [sizeLength]byte
	if _, err := io.ReadFull(c.Conn, size[:]); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(size[:])
	if n > maxCheckAnswer {
		return nil, fmt.Errorf("invalid size %d of a list of brokers: the limit is %d bytes", n, maxCheckAnswer)
	}
	answer := make([]byte, n)
	_, err := io.ReadFull(c.Conn, answer)
	return answer, err
}

// parseServerInfo returns the zero value for an invalid response, which the library reports when it gets one itself.
func parseServerInfo(answer []byte, version int16) (about serverInfo) {
	resp := kmsg.MetadataResponse{Version: version}
	in := kbin.Reader{Src: answer}
	in.Int32() // The correlation id.
	if resp.IsFlexible() {
		kmsg.SkipTags(&in)
	}
	if resp.ReadFrom(in.Src) != nil {
		return about
	}
	about.redirects = resp.ErrorCode == kerr.RebootstrapRequired.Code
	if resp.ClusterID != nil {
		about.id = *resp.ClusterID
	}
	return about
}

// endCheck also removes the deadline that SetWriteDeadline has put on reads.
func (c *checkedConn) endCheck() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.checked.Store(true)
	_ = c.SetReadDeadline(time.Time{}) // Some connections have no deadlines, such as those of an SSH tunnel.
}
