// Package client opens the connections of the PostgreSQL source and sinks, and classifies the server's errors.
//
// A [Dialer] reads the connection string again for each [Connection], so credentials can rotate. No error
// contains the connection string.
package client
