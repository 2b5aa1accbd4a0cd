package hdfs

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/colinmarc/hdfs/v2"

	"github.com/weirstream/weir/internal/health"
	"github.com/weirstream/weir/internal/storage"
)

func TestNameNodeThatHangsIsReported(t *testing.T) {
	t.Setenv("HADOOP_CONF_DIR", "")
	t.Setenv("HADOOP_HOME", "")
	synctest.Test(t, func(t *testing.T) {
		m := health.NewMonitor(slog.New(slog.DiscardHandler))
		var problems []health.Problem
		b := open(t, "hdfs://weir@127.0.0.1:1/weir", func(o *hdfs.ClientOptions) {
			o.NamenodeDialFunc = func(context.Context, string, string) (net.Conn, error) {
				<-time.After(storage.StallAfter + health.RetryGrace)
				problems = m.Problems()
				return nil, errors.New("timeout")
			}
		})
		err := b.PutIfAbsent(health.NewContext(t.Context(), m), "a", nil)
		if err == nil || len(problems) != 1 || problems[0].Address != "127.0.0.1:1" || problems[0].Cause != "no response for 3s" {
			t.Errorf("problems %+v, error %v", problems, err)
		}
	})
}
