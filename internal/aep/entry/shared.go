package entry

import (
	"runtime"
	"sync"
	"weak"

	"github.com/sluice-relay/sluice/engine/fanout"
)

// leastSharedBytes is the size from which interning a filter saves much more memory than its
// entry in the table costs.
const leastSharedBytes = 2 << 10

// shared has a weak.Pointer[T] for each sharedKey[T] whose value is in use.
var shared sync.Map

type sharedKey[T any] struct {
	scope     any
	canonical string
}

// Shared interns a filter or selector: it returns an equal one that is already in use, or else
// v. Values are equal if their canonical texts and their scopes are. Small values are returned
// without a lookup. The memory budget charges for equal subscriptions only once, so they must
// really share one copy, even if their subscribers are served separately. Any goroutine.
func Shared[T any, P interface {
	*T
	fanout.Sized
	Canonical() string
}](v P, scope any) P {
	if bytes, _ := v.Size(); bytes < leastSharedBytes {
		return v
	}
	key, own := sharedKey[T]{scope, v.Canonical()}, weak.Make((*T)(v))
	for {
		earlier, found := shared.LoadOrStore(key, own)
		if !found {
			runtime.AddCleanup((*T)(v), func(key sharedKey[T]) { shared.CompareAndDelete(key, own) }, key)
			return v
		}
		if equal := earlier.(weak.Pointer[T]).Value(); equal != nil {
			return equal
		}
		shared.CompareAndDelete(key, earlier)
	}
}
