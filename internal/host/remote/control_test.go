package remote

import (
	"bytes"
	"reflect"
	"testing"
	"testing/synctest"

	"github.com/weirstream/weir/internal/engine/coord"
	"github.com/weirstream/weir/internal/engine/graph"
	"github.com/weirstream/weir/internal/host/remote/frame"
	"github.com/weirstream/weir/internal/state/snapshot"
	"github.com/weirstream/weir/internal/testutil/expect"
)

func TestTheStagesOfAVertexAcknowledgeInOneFrame(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var stream bytes.Buffer
		out, content := frame.NewWriter(&stream), []byte("the bytes of a pack")
		w := newControlWriter(out, &graph.Layout{Shared: true}, address{})
		want := []report{{Ack: &coord.Ack{Packed: []snapshot.Packed{{Pack: "a", Offset: 3, Data: content}}}}, {Member: 1, Ack: &coord.Ack{ID: 2}}}
		w.sendSoon(want[0])
		w.send(want[1])
		out.Close()
		expect.NoError(t, out.Run())
		_, body, err := frame.NewReader(&stream).Next()
		expect.NoError(t, err)
		var got []report
		expect.NoError(t, receiveEach(&controlReader{}, frame.Parse(body[16:]), func(r *report) error {
			got = append(got, *r)
			return nil
		}))
		if !reflect.DeepEqual(got, want) || !bytes.Contains(body, content) {
			t.Errorf("the frame %q has the reports %+v", body, got)
		}
	})
}

func TestProcessesOfDifferentReleasesRefuseEachOther(t *testing.T) {
	var master taskLink
	master.started.Store(true)
	expect.Error(t, master.handle(&report{Ready: true}), "different releases")

	worker := hostTask{start: make(chan *start, 1)}
	worker.start <- &start{}
	expect.Error(t, worker.work(t.Context()), "different releases")
}
