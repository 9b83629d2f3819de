package history

import "fmt"

// ErrTooLarge is an ErrRejected for a batch that may fit if it is split.
var ErrTooLarge = fmt.Errorf("%w at once", ErrRejected)
