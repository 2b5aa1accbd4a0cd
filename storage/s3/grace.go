package s3

import (
	"context"
	"time"

	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	"github.com/aws/smithy-go/middleware"
)

// grace is how long the requests that create and abort a multipart upload may continue after the
// upload is canceled. Without it, invisible parts would stay in the bucket and be billed.
const grace = 5 * time.Second

func withGrace(stack *middleware.Stack) error {
	return stack.Initialize.Add(middleware.InitializeMiddlewareFunc("weir-grace",
		func(ctx context.Context, in middleware.InitializeInput, next middleware.InitializeHandler) (middleware.InitializeOutput, middleware.Metadata, error) {
			switch awsmiddleware.GetOperationName(ctx) {
			case "CreateMultipartUpload", "AbortMultipartUpload":
				var cancel context.CancelFunc
				ctx, cancel = outlive(ctx, grace)
				defer cancel()
			}
			return next.HandleInitialize(ctx, in)
		}), middleware.After)
}

// outlive returns a context that ends d after ctx ends.
func outlive(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	longer, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		select {
		case <-longer.Done():
		case <-time.After(d):
			cancel()
		}
	})
	return longer, func() {
		stop()
		cancel()
	}
}
