package accschema

import "slices"

// beforeExactForms returns the schema that a release without exact forms has stored for the same aggregator.
func (s Schema) beforeExactForms() Schema {
	if s.Replaced != nil {
		s.Records, s.Members = s.Replaced.Records, s.Replaced.Members
		s.Value = s.Replaced.Value
	}
	s.Parts, s.Wraps = slices.Clone(s.Parts), slices.Clone(s.Wraps)
	for _, list := range [][]Schema{s.Parts, s.Wraps} {
		for i := range list {
			list[i] = list[i].beforeExactForms()
		}
	}
	return s
}
