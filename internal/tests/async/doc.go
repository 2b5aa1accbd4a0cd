// Package async holds the tests of stream.AsyncMap.
package async
