package entry

// Lists describes the operator states of a state.Registry, which embeds it. Its functions are not
// methods, because those would become part of the public API.
type Lists struct{ fields []*Field }

func (l *Lists) embedded() *Lists { return l }

// AddList adds an operator state. Its field has only a Name, a Format, a Type, a Migration, and a
// Convert that returns notes.
func AddList(l *Lists, f *Field) { l.fields = append(l.fields, f) }

// ListsOf returns the operator states of a registry.
func ListsOf(registry interface{ embedded() *Lists }) []*Field { return registry.embedded().fields }
