// Package killpoint labels points in the code at which a test can kill or pause the process.
//
// Without the build tag killpoints, its functions are empty and compile to nothing. With the tag,
// the environment variable [Variable] gives a label, how many times the label must be reached, and
// the action:
//
//	WEIR_KILLPOINT=metadata.stored,3        SIGKILL the third time
//	WEIR_KILLPOINT=metadata.stored,3,stop   SIGSTOP; SIGCONT resumes the process
//
// Semicolons separate several entries. The variable is parsed when the process reaches its first
// kill point. An invalid value or an unknown label causes a panic there. The functions are safe for
// concurrent use, and the counts cover all goroutines.
//
// [Labels] must list every label in the code, which a test verifies.
package killpoint

// Variable is the name of the environment variable that selects kill points.
const Variable = "WEIR_KILLPOINT"
