package jobcontext

// DecimalFormKey is the configuration key that selects Decimals.Form.
const DecimalFormKey = "kafka.debezium.decimal-form"

// The values of Decimals.Form. Snapshots store them.
const (
	DecimalDigits = "digits"
	DecimalBase64 = "base64"
)

// Decimals says what a string field of a row gets for a decimal in Debezium's JSON.
type Decimals struct {
	// Form is empty outside a job, which means DecimalDigits.
	Form string
}
