package faults

import "github.com/sluice-relay/sluice/internal/testrig/sealed"

// NewPublisher forwards to [sealed.NewPublisher].
func NewPublisher(addr, session string) *sealed.Publisher { return sealed.NewPublisher(addr, session) }
