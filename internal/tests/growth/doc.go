// Package growth tests that no operator and no state method takes quadratic time in the records of
// one key. Add a case for each new operator and state method.
package growth
