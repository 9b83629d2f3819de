// Package share divides memory and processor time fairly among tenants.
//
// # The problem
//
// Many tenants use one relay. With a single limit for all, one tenant could use it up
// and lock the others out. With a fixed quota for each, most of the capacity would lie
// unused. So whatever one tenant does not use goes to the others, and the tenant that
// uses most is the one that waits or is refused. There are no settings and no weights.
//
// The package calls a tenant a holder. A holder is just a name that the caller chooses;
// the package knows nothing of fleets or event loops.
//
// # How it works
//
// A [Budget] shares bytes. Each holder has an [Account] in it:
//
//	+---------- limit -----------------------------+
//	| held by A        | held by B |     free      |
//	+----------------------------------------------+
//	  A holds more than is free, and is refused. B may take more.
//
//	to take n bytes:
//		refuse if the holder already has at least as much as is free
//		refuse if n more bytes would exceed the limit
//		add n to the holder's account and to the total
//
// A [Queue] shares time, by fair queueing. Each holder has a [Flow], which records what
// its work has cost so far, and the flow that has cost least goes first. [Turns] uses
// such a queue to run work on a limited number of goroutines:
//
//	whenever a slot is free:
//		take the holder that is first in the queue
//		run its oldest work until that finishes or yields
//		charge the elapsed time to the holder's flow
//		queue the holder again if it has more work
//
// # An item larger than a share
//
// With Budget.Overdraft, one item at a time, such as a request body, may exceed the
// limit. See [Account.TakeFor].
//
// # Long work
//
// Long work calls [Turn.Yield] often. After each [Slice] of time, that lets other
// holders go first.
//
// # Holders that leave
//
// Both Budget and Turns forget idle holders, so their memory does not grow with the
// number of names ever seen.
//
// # Concurrency
//
// The owner of a Queue must guard it and its flows with a lock. Any goroutine may use
// the other types.
package share
