//go:build long

package server

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/stream"
)

func TestFailedRecordIsOnlyInWeirsOwnRoutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const content = "confidential"
		i := inspect(t, func(j *stream.Job) {
			stream.To(stream.Map(stream.FromSlice(j, "in", []string{content}), func(string) int { panic("refused") }), "out", connector.Discard[int]())
		})
		synctest.Wait()
		for route, want := range map[string]bool{"/weir/status": true, "/weir/attempts": true, "/jobs/" + i.server.id + "/exceptions": false} {
			if body := i.start(t.Context(), route)(http.StatusOK); strings.Contains(body, content) != want {
				t.Errorf("%s: %s", route, body)
			}
		}
	})
}
