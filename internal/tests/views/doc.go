// Package views tests views and live reads of keyed state in whole jobs.
package views
