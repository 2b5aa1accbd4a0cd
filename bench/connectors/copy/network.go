package main

import (
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/bench/internal/bucket"
)

// network delays each request to the bucket, and counts the requests and the uploaded bytes.
type network struct {
	delay              time.Duration
	requests, uploaded atomic.Int64
}

func (n *network) Request(bucket.Request) {
	n.requests.Add(1)
	time.Sleep(n.delay)
}

func (n *network) Upload(bytes int) { n.uploaded.Add(int64(bytes)) }

func (n *network) Download(int) {}
