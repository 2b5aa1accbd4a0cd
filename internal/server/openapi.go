package server

import (
	"io"
	"net/http"

	"github.com/weirstream/weir/internal/control/rest"
)

func serveOpenAPI(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/yaml")
	io.WriteString(w, rest.OpenAPI()) // fails only if the client has disconnected
}
