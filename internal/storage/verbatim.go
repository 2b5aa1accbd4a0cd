package storage

import "context"

// AzureEscaped holds the characters of valid folders that the Azure client writes like "__0x25__".
const AzureEscaped = `"#%?`

type verbatimKey struct{}

// WithVerbatimNames returns a context for a Put or a read of a blob that other programs find by its
// name. Without it, Azure escapes the characters in AzureEscaped and HDFS escapes "%", as stored
// checkpoints require. Reads and listings without it find both kinds of name.
func WithVerbatimNames(ctx context.Context) context.Context {
	return context.WithValue(ctx, verbatimKey{}, true)
}

// VerbatimNames reports whether ctx derives from WithVerbatimNames.
func VerbatimNames(ctx context.Context) bool { return ctx.Value(verbatimKey{}) != nil }
