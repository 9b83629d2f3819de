// Package cmdline holds what commands share. It imports no surface.
//
// Both programs use its usage errors, warnings, suggestions for typos and wrapping
// of help, and [Exit], which turns an error into a line on stderr and an exit code.
//
// The commands of sluice also share an [Env]: variables, standard streams and
// signals, the flags and saved logins that name a relay and its token, input files,
// and the output of the tail commands. A surface's command package exports
// Commands(*Env), and cmd/sluice lists them.
//
// [Env.Run] decides how an interrupted command ends. A command with something to
// clean up calls [CatchSignal]; one that a signal ends normally first calls
// [RunUntilStopped]. Only the latter may use package os/signal itself.
//
// A command that runs for long writes its log lines to [Env.Log] or [Env.Notices],
// so that a stalled reader of standard error cannot stop its work.
//
// Thread rule: any goroutine; [ProtectStderr] runs before others start, and a
// [TailOutput] belongs to one goroutine.
package cmdline
