package config

import "fmt"

// removedKeys maps each key that a release had and this version lacks to the step that replaces it. Setting such a key
// is an error: if it were ignored, the job would silently behave in another way than its operator has chosen.
var removedKeys = map[string]string{
	"execution.restart-resolves-start": "delete it; a restart skips no records, so enable checkpoints " +
		"with --checkpoint-dir if it should resume where the job was instead of repeating its input",
	"postgres.numeric-form": "delete it; a numeric column with a positive scale holds the text of a number type with text methods. " +
		"If the key was number, first give the type the methods of driver.Valuer and sql.Scanner, which keep its Go number",
	"state.json-form": "delete it; state is stored field by field, and a restore converts stored JSON. If a state relies on its json tags " +
		"or JSON methods, follow the warnings of check -s",
	"state.memory.budget": "rename it to " + HeapMemory,
}

// removedKeyError returns the error for setting a removed key, or nil if key was never removed.
func removedKeyError(origin Origin, key string) error {
	step, removed := removedKeys[key]
	if !removed {
		return nil
	}
	return fmt.Errorf("%s: the key %s has been removed: %s", origin, key, step)
}

// removedKeyOf returns the removed key for which a variable stands, or "".
func removedKeyOf(variable string) string {
	for key := range removedKeys {
		if Env(key) == variable {
			return key
		}
	}
	return ""
}
