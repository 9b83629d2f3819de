// Command sluice is the event relay and its client tools.
//
//	sluice up         run a relay for this machine, and open its board
//	sluice serve      run the relay
//	sluice login      save an invitation to a relay; logout forgets it
//	sluice adapter    publish what coding agents do, and answer their questions
//	sluice tail       print events as they happen
//	sluice forward    post matching events to a webhook
//	sluice emit       publish events from files or standard input
//	sluice control    send a command to the agent of a session
//	sluice sessions   list the sessions that a relay holds
//	sluice timeline   show one session as a tree of runs, steps and tools
//	sluice validate   check files of events against the rules of the envelope
//	sluice demo       publish events from simulated agents
//	sluice doctor     check a running relay
//	sluice aepws      follow and publish on the aepws surface (also: sluice agent)
//	sluice firehose   read and publish to a repository event stream
//	sluice sync       look after the database of the encrypted sync relay
//	sluice device     keep rows and files in sync, encrypted, over sync relays
//	sluice token      make and explain signed tokens, or print a login's
//	sluice version    print the version
//
// It owns up, serve, doctor, token, version and the help. For serve, that means the
// precedence of settings (flag over environment over profile), the log handler
// and signals. Package config interprets the settings and package relay runs the
// relay. The other commands are in packages aepcmd, aepwscmd, synccmd, firehosecmd
// and adaptercmd, which main.go lists. What they share is in package cmdline.
//
// Every setting has a variable and a matching flag. Secrets come only from
// variables or files, because other users can see a command line. An empty flag
// clears its variable, except --token-file, where that would silently open the
// relay.
//
// Exit codes: 0 after a graceful shutdown (R464); 1 if the relay could not
// start or drain in time, or a command failed; 78 for an invalid command line
// or variable (R11). A command's help lists any others. An error is one line on
// stderr; usage is printed only on request. The token never appears in output
// (R15).
//
// Signals: SIGTERM or SIGINT ends the relay, a second one skips what is left
// of the shutdown delay and the drain window (R460). SIGHUP reads the token file
// again; it never ends the process. Nor does a closed stderr. Package cmdline
// decides how the other commands end after a signal (R2435).
//
// Thread rule: everything runs in main's goroutine, except signal forwarding,
// the timers that explain a silence, and the relay's log writer.
package main
