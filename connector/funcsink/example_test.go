package funcsink_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"time"

	"github.com/weirstream/weir/connector"
	"github.com/weirstream/weir/connector/funcsink"
	"github.com/weirstream/weir/runner"
	"github.com/weirstream/weir/stream"
)

// Total is the usage of a customer in one hour.
type Total struct {
	Customer string
	Hour     time.Time
	Units    int64
}

// Send posts the totals to a service.
func Send(totals stream.Stream[Total], url string) {
	post := func(ctx context.Context, batch []Total) error {
		body, err := json.Marshal(batch)
		if err != nil {
			return connector.Fatal(err)
		}
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
		if err != nil {
			return connector.Fatal(err)
		}
		request.Header.Set("Idempotency-Key", funcsink.IdempotencyKey(ctx))
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode >= 300 {
			return fmt.Errorf("the service answered %s", response.Status)
		}
		return nil
	}
	stream.To(totals, "totals", funcsink.New(post, funcsink.Timeout(10*time.Second)))
}

// This job posts its records to a service.
func ExampleNew() {
	service := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(os.Stdout, r.Body)
	}))
	defer service.Close()
	err := runner.Run(context.Background(), "example", func(job *stream.Job) {
		Send(stream.FromSlice(job, "usage", []Total{{"ann", time.Unix(0, 0).UTC(), 3}}), service.URL)
	}, runner.WithParallelism(1))
	if err != nil {
		fmt.Println(err)
	}
	// Output:
	// [{"Customer":"ann","Hour":"1970-01-01T00:00:00Z","Units":3}]
}
