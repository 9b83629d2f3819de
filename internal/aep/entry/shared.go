package entry

import (
	"runtime"
	"sync"
	"weak"

	"github.com/sluice-relay/sluice/engine/fanout"
)

// leastSharedBytes is the size from which sharing saves much more than it costs.
const leastSharedBytes = 2 << 10

// shared has a weak.Pointer[T] for each sharedKey[T] whose value is in use.
var shared sync.Map

type sharedKey[T any] struct {
	scope     any
	canonical string
}

// Shared returns the filter or selector that equals v and is in use already, or else v.
// Small ones are not looked up. Values are equal if their canonical texts and their
// scopes are. Equal subscriptions are charged once, so they must also exist once,
// even where no group has united them. Any goroutine.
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
