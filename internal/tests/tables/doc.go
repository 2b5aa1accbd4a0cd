// Package tables tests package table through restores and changes of the job, and against PostgreSQL.
package tables
