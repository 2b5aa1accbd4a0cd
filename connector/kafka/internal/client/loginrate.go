package client

// This file handles brokers that limit the rate of logins. With IAM, a broker of Amazon MSK accepts 100 a second, or 4
// on kafka.t3.small, and rejects the others with the error code of a wrong password. For that code the client library
// fails a producer's buffered records and its transaction, and it has no option to change that. A connection therefore
// reports this answer as a temporary network error, which the library retries after a pause, for every kind of request.

import (
	"bytes"
	"encoding/binary"
	"net"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
)

const (
	// tooManyConnects is the part of the broker's answer that tells the limit from wrong credentials.
	tooManyConnects = "Too many connects"
	// maxLoginAnswer is how many bytes of an answer are searched. That of MSK has about 80.
	maxLoginAnswer = 1024
)

type loginRateError struct{}

func (loginRateError) Temporary() bool { return true }

func (loginRateError) Error() string {
	return "kafka limits the rate of logins (" + tooManyConnects + "), so they are retried; if the job falls behind, " +
		"lower its parallelism, or use WriteAhead instead of kafka.ExactlyOnce, which logs in for each checkpoint"
}

func usesLogin(cl *kgo.Client) bool {
	mechanisms, _ := cl.OptValue(kgo.SASL).([]sasl.Mechanism)
	return len(mechanisms) > 0
}

// loginConn searches the answers to logins. The library passes each request to one call of Write, and sends no other
// request during a login.
type loginConn struct {
	net.Conn
	logins *logins

	mu sync.Mutex
	// answer is nil unless the last request was a login. It then has the bytes that were read since.
	answer []byte
}

func (c *loginConn) Write(request []byte) (int, error) {
	c.mu.Lock()
	c.answer = nil
	if len(request) >= keyAt+2 && kmsg.Key(binary.BigEndian.Uint16(request[keyAt:])) == kmsg.SASLAuthenticate {
		c.answer = []byte{}
	}
	c.mu.Unlock()
	return c.Conn.Write(request)
}

func (c *loginConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.answer == nil {
		return n, err
	}
	c.answer = append(c.answer, p[:min(n, maxLoginAnswer-len(c.answer))]...)
	if bytes.Contains(c.answer, []byte(tooManyConnects)) {
		c.logins.limited.Store(true)
		return 0, loginRateError{}
	}
	return n, err
}
