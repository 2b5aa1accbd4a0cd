//go:build long || killpoints

package killmatrix

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// The TaskManagers share no network with each other or with the JobManager, except through a bridge,
// and the checkpoints are on S3.
func TestFlinkPartitions(t *testing.T) {
	needFlink(t)
	port, err := os.ReadFile(filepath.Join(*s3Dir, "port"))
	if err != nil {
		t.Skipf("needs -s3 DIR: %v", err)
	}
	s3Address := "127.0.0.1:" + strings.TrimSpace(string(port))
	t.Setenv("AWS_REGION", "us-east-1")
	t.Setenv("AWS_ACCESS_KEY_ID", "test")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "testsecret")
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	f := startFlink(t, "namespaces")
	c := newFlinkCampaign(t, 120+5**flinkKills)
	for _, process := range []string{"taskmanager-1", "taskmanager-2"} {
		for _, address := range append(strings.Split(c.address, ","), s3Address) {
			f.forward(process, address)
		}
	}
	bucket := c.names.in
	if err := os.Mkdir(filepath.Join(*s3Dir, "data", bucket), 0o755); err != nil {
		t.Fatal(err)
	}
	c.checkpointDir = filepath.Join(*s3Dir, "data", bucket, "weir")
	// Each TaskManager has four slots. The job must fit on one of them.
	j := c.submit(f, 4, "--installed-binary=", "--checkpoint-dir", "s3://"+bucket+"/weir?endpoint=http://"+s3Address, "-Dexecution.checkpointing.timeout=10s")

	// No checkpoint can complete while the TaskManagers cannot reach each other.
	attempt := j.awaitCheckpoints(3).Attempt
	hosts := map[string]bool{}
	for _, worker := range f.children(workerRole) {
		hosts[worker.parent] = true
	}
	if len(hosts) != 2 {
		t.Fatalf("the job runs on %v, want both TaskManagers", hosts)
	}
	f.script("partition")
	j.await("a failure", func() bool { return len(j.failures()) > 0 })
	f.script("reconnect")
	j.awaitRecovery(attempt)

	// The workers of a disconnected TaskManager still reach Kafka and S3.
	attempt = j.awaitCheckpoints(3).Attempt
	<-time.After(c.life())
	f.script("partition", j.awaitChildren(workerRole)[0].parent)
	j.awaitRecovery(attempt)
	j.awaitCheckpoints(3)
	f.script("reconnect")
	f.awaitTaskManagers()
	all.zombies.Add(1)

	for range *flinkKills {
		c.killOnFlink(j)
	}
	j.awaitCheckpoints(2)
	c.concludeOn(j)
}

// forward makes a server on the test's loopback interface reachable at the same address in the
// network namespace of a TaskManager.
func (f *flinkCluster) forward(process, address string) {
	f.t.Helper()
	name, err := os.ReadFile(filepath.Join(f.dir, process, "namespace"))
	if err != nil {
		f.t.Fatal(err)
	}
	listener, err := listenIn("/run/netns/"+strings.TrimSpace(string(name)), address)
	if err != nil {
		f.t.Fatalf("listening in the namespace of %s: %v", process, err)
	}
	var running sync.WaitGroup
	running.Go(func() {
		for {
			inside, err := listener.Accept()
			if err != nil {
				return
			}
			running.Go(func() { relay(f.t, inside, address) })
		}
	})
	f.t.Cleanup(func() {
		listener.Close()
		running.Wait()
	})
}

// relay copies between a connection and a server until either side or the test ends.
func relay(t *testing.T, client net.Conn, address string) {
	defer client.Close()
	server, err := net.Dial("tcp", address)
	if err != nil {
		return // The client sees the connection close.
	}
	var copying sync.WaitGroup
	ended := make(chan struct{}, 2)
	for to, from := range map[net.Conn]net.Conn{client: server, server: client} {
		copying.Go(func() {
			_, _ = io.Copy(to, from)
			ended <- struct{}{}
		})
	}
	select {
	case <-ended:
	case <-t.Context().Done():
	}
	client.Close()
	server.Close()
	copying.Wait()
}

// listenIn listens in a network namespace. A socket stays in the namespace in which it was created.
func listenIn(namespace, address string) (net.Listener, error) {
	runtime.LockOSThread()
	own, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return nil, err
	}
	defer own.Close()
	other, err := os.Open(namespace)
	if err != nil {
		return nil, err
	}
	defer other.Close()
	if err := unix.Setns(int(other.Fd()), unix.CLONE_NEWNET); err != nil {
		return nil, err
	}
	listener, err := net.Listen("tcp", address)
	if back := unix.Setns(int(own.Fd()), unix.CLONE_NEWNET); back != nil {
		// The thread stays locked, so that no other goroutine runs in the namespace.
		return nil, errors.Join(err, fmt.Errorf("leaving the namespace: %w", back))
	}
	runtime.UnlockOSThread()
	return listener, err
}
