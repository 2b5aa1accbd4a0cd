package avroplan

// Planned is a codec of package codec that may have a plan. A wrapper of such a codec is not Planned.
type Planned interface {
	// AvroPlan returns the plan that may be used in place of the codec, or nil.
	AvroPlan() *Plan
}
