package snapshot

// JSONForm is the way in which a job stores the types for which codec.For writes JSON, outside tables.
type JSONForm string

// The values are stored, and JSONFormKey accepts them.
const (
	// FormExact stores such a type field by field.
	FormExact JSONForm = "exact"
	// FormJSON stores the JSON, so the type's json tags and JSON methods apply.
	FormJSON JSONForm = "json"
)

// JSONFormKey is the configuration key that selects the JSONForm of a job.
const JSONFormKey = "state.json-form"

// StoredJSONForm returns the form of the job that has written the snapshot. If m is nil, it returns that of a new job.
// The releases up to d5441e0d have only JSON and record no release, and a4740e91 has only the exact form.
func (m *Metadata) StoredJSONForm() JSONForm {
	if m != nil && (m.JSONForm == FormJSON || m.JSONForm == "" && m.Release == 0) {
		return FormJSON
	}
	return FormExact
}
