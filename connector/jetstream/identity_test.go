//go:build long

package jetstream

import (
	"encoding/json"
	"log/slog"
	"strings"
	"testing"

	natsjs "github.com/nats-io/nats.go/jetstream"

	"github.com/weirstream/weir/internal/testutil/expect"
	"github.com/weirstream/weir/internal/testutil/natstest"
)

// redate gives the stream another creation time, by the maintenance that does so in the server's version.
func (f *fixture) redate() {
	before := f.stream.CachedInfo().Created
	if f.oldest() {
		for range 2 {
			f.server.Kill()
			f.server.Restart()
			natstest.Await(f.t, f.Conn().FlushWithContext)
			f.Create(f.config)
		}
	} else {
		f.restoreFromBackup()
	}
	f.stream = f.Create(f.config)
	if f.stream.CachedInfo().Created.Equal(before) {
		f.t.Fatal("the stream has kept its creation time")
	}
}

// restoreFromBackup does what the commands "nats stream backup", "rm" and "restore" do.
func (f *fixture) restoreFromBackup() {
	ctx, nc := deadline(f.t), f.Conn()
	request := func(subject string, data []byte) (answer map[string]json.RawMessage) {
		reply, err := nc.RequestWithContext(ctx, subject, data)
		expect.NoError(f.t, err)
		if len(reply.Data) > 0 && (json.Unmarshal(reply.Data, &answer) != nil || answer["error"] != nil) {
			f.t.Fatalf("%s: %s", subject, reply.Data)
		}
		return answer
	}
	chunks, err := nc.SubscribeSync(nc.NewInbox())
	expect.NoError(f.t, err)
	backup := request("$JS.API.STREAM.SNAPSHOT.S", []byte(`{"no_consumers":true,"deliver_subject":"`+chunks.Subject+`"}`))
	var data []byte
	for {
		m, err := chunks.NextMsgWithContext(ctx)
		expect.NoError(f.t, err)
		if len(m.Data) == 0 {
			break
		}
		data = append(data, m.Data...)
		if m.Reply != "" {
			expect.NoError(f.t, m.Respond(nil))
		}
	}
	expect.NoError(f.t, f.DeleteStream(ctx, "S"))
	restore := request("$JS.API.STREAM.RESTORE.S", []byte(`{"config":`+string(backup["config"])+`,"state":`+string(backup["state"])+`}`))
	subject := strings.Trim(string(restore["deliver_subject"]), `"`)
	request(subject, data)
	request(subject, nil)
}

func TestRealSourceRecognizesARedatedStream(t *testing.T) {
	eachFilter(t, func(t *testing.T, f *fixture, subjects SourceOption) {
		f.Put("s.a.1", "1", "2", "3")
		source := f.source(subjects)
		snapshot, running := snapshotAfter(t, source, 2), start(t, source, nil)
		expect.NoError(t, running.Count(deadline(t), 3))
		f.redate()
		f.Put("s.a.1", "4")
		if f.oldest() { // During a restore from a backup, the stream may be absent for too long.
			expect.NoError(t, running.Count(deadline(t), 4))
			wantValues(t, running.Values(), numbers(1, 5))
		}
		restored := start(t, source, snapshot)
		expect.NoError(t, restored.Count(deadline(t), 2))
		wantValues(t, restored.Values(), numbers(3, 5))

		// A later snapshot has the new time, and needs no message as evidence.
		snapshot, err := restored.Snapshot(2)
		expect.NoError(t, err)
		f.Put("s.a.1", "5")
		expect.NoError(t, f.stream.DeleteMsg(t.Context(), 4))
		wantNext(t, source, snapshot, "5")
	})
}

func TestRealRedatedStreamWithoutItsOldMessages(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.Put("s.a", "1", "2")
	snapshot := snapshotAfter(t, f.source(), 2)
	f.purge()
	f.redate()
	f.Put("s.a", "3")
	run, log := startWithLog(t, f.source(), snapshot)
	expect.NoError(t, run.Count(deadline(t), 1))
	wantValues(t, run.Values(), []string{"3"})
	log.await(t, "later creation time")
}

// The other stream's messages are older than the position, so they do not look like a rollback.
func TestRealStreamOfOtherServersIsRefused(t *testing.T) {
	t.Parallel()
	f, other := newFixture(t), newFixture(t)
	other.Put("s.a", "a", "b", "c")
	f.Put("s.a", "1", "2")
	_, err := readAll(t, other.source(), snapshotAfter(t, f.source(), 2))
	wantFatal(t, err, "other servers")
}

func TestRealSinkContinuesInARedatedStream(t *testing.T) {
	t.Parallel()
	f, log := newFixture(t), make(lines, 100)
	j := f.startSink()
	expect.NoError(t, j.commit(j.write("1")))
	second := j.write("2")
	f.Put("s.other", "x")
	f.purge(natsjs.WithPurgeKeep(1))
	f.redate()
	j.log = slog.New(slog.NewTextHandler(log, nil))
	expect.NoError(t, j.start(second...))
	wantValues(t, f.Values("S", "s.out"), []string{"2"})
	log.await(t, "later creation time")

	f.recreate()
	f.Put("s.other", numbers(0, 20)...)
	wantFatal(t, j.start(), "created again")
}
