package config

import (
	"github.com/sluice-relay/sluice/internal/aep"
	"github.com/sluice-relay/sluice/internal/aepws"
	"github.com/sluice-relay/sluice/internal/firehose"
	"github.com/sluice-relay/sluice/internal/surface"
	"github.com/sluice-relay/sluice/internal/sync"
)

// Modules returns the relay's surfaces, with their settings unread.
func Modules() []surface.Module {
	return []surface.Module{&aep.Module{}, &aepws.Module{}, &sync.Module{}, &firehose.Module{}}
}
