package cluster

import (
	"context"
	"errors"

	"github.com/sluice-relay/sluice/internal/aep/history"
)

// Read implements history.Log.
func (l *Log) Read(context.Context, uint64, uint64, int) (history.Slice, error) {
	return history.Slice{}, errors.ErrUnsupported
}
