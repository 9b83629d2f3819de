package cmdline

// ProtectStderr has nothing to do on Windows, where a write to a closed pipe
// fails without ending the process.
func ProtectStderr() {}
