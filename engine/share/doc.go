// Package share divides what is scarce equally among those who want it. What one holder
// does not use goes to the others, and the one that uses most waits or is refused. There
// are no settings and no weights.
//
//   - A [Budget] shares bytes.
//   - A [Queue] shares time: it orders work by what each [Flow] has cost so far.
//     [Turns] is such a queue for goroutines.
//
// It knows no fleet and no loop. A holder is whatever its caller says.
//
// Thread rule: a Queue and its flows need their owner's lock. Any goroutine may use the
// other types.
package share
