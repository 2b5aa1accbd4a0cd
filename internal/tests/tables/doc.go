// Package tables tests package table against a model and against PostgreSQL.
package tables
