//go:build !(darwin || linux)

package localcopy

func diskSpace(string) space { return space{} }
