//go:build long

package connectortest

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/weirstream/weir/codec"
	"github.com/weirstream/weir/connector"
)

// slipping is a counting source whose first reader gets all parts when it registers.
type slipping struct {
	counting
	slip string
}

func (s slipping) SplitCodec() codec.Codec[part] {
	if s.slip == "drop the position" {
		return forgetful{}
	}
	return parts{}
}

// forgetful drops the position of the part that begins at 0.
type forgetful struct{ parts }

func (c forgetful) Append(dst []byte, p part) ([]byte, error) {
	if p.First == 0 {
		p.Next = 0
	}
	return c.parts.Append(dst, p)
}

func (s slipping) NewEnumerator(
	ctx connector.EnumeratorContext[part], restored *int64,
) (connector.Enumerator[part, int64], error) {
	e, err := s.counting.NewEnumerator(ctx, restored)
	return pusher{e.(*assigner)}, err
}

type pusher struct{ *assigner }

func (e pusher) AddReader(subtask int) error {
	for range len(e.left) + len(e.back) + 1 {
		if err := e.HandleSplitRequest(subtask, ""); err != nil {
			return err
		}
	}
	return nil
}

func (s slipping) NewReader(ctx connector.ReaderContext) (connector.Reader[int64, part], error) {
	return slippingReader{&counter{ctx: ctx, paused: map[string]bool{}}, s.slip}, nil
}

type slippingReader struct {
	*counter
	slip string
}

func (r slippingReader) Poll(out *connector.Output[int64]) (connector.Status, error) {
	ends := r.slip == "end without splits" || (r.slip == "end a spare reader" && r.ctx.Subtask() > 0)
	if ends && len(r.parts) == 0 {
		return connector.End, nil
	}
	status, err := r.counter.Poll(out)
	if r.slip == "fill the batch" && status == connector.More && out.Room() > 0 {
		return r.read(out, connector.More)
	}
	return status, err
}

// TestSuiteOnSlipping has a slip only in the child processes of TestSuiteExplains.
func TestSuiteOnSlipping(t *testing.T) {
	TestSource(t, SourceSuite[int64, part, int64]{
		New:    func() connector.Source[int64, part, int64] { return slipping{slip: os.Getenv("WEIR_FAULT")} },
		Want:   []int64{0, 1, 2, 3, 4, 5, 6, 100, 101, 102, 200, 201, 202, 203, 204, 205, 206, 207, 208, 209, 210, 211},
		Points: 5,
	})
}

func TestSuiteExplains(t *testing.T) {
	for _, c := range []struct {
		slip, warning string
		fails         bool
	}{
		{"drop the position", "SplitCodec does not store the field connectortest.part.Next", true},
		{"fill the batch", "called SetSplit for another split", true},
		{"end without splits", "warning: a reader returned End before NoMoreSplits", true},
		{"end a spare reader", "warning: a reader returned End before NoMoreSplits", false},
	} {
		cmd := exec.Command(os.Args[0], "-test.v", "-test.run=^TestSuiteOnSlipping$")
		cmd.Env = append(os.Environ(), "WEIR_FAULT="+c.slip)
		out, err := cmd.CombinedOutput()
		if (err != nil) != c.fails || !strings.Contains(string(out), c.warning) {
			t.Errorf("%s: got %v, want a failure (%t) and %q in:\n%s", c.slip, err, c.fails, c.warning, out)
		}
	}
}
