package concurrent

// Limit is a number of calls that may run at once. An optional method with this result is private to the module,
// because no other code can name the type.
type Limit int
