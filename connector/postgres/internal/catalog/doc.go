// Package catalog names the tables of PostgreSQL, and describes them as the server's catalog does.
package catalog
