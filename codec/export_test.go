package codec

// ForStruct is For for struct types other than time.Time. The property test uses it
// because For would also compile every scalar codec for each generated type.
func ForStruct[T any]() (Codec[T], error) { return compositeFor[T]() }
