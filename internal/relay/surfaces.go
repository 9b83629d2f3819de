package relay

import (
	"errors"

	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/surface"
	"github.com/sluice-relay/sluice/internal/surface/report"
)

// opened is a surface that is served.
type opened struct {
	module surface.Module
	surface.Surface
	surface.Hooks
}

// openSurfaces opens the surfaces that are enabled, and returns what all have to
// report. After an error the caller closes those that were opened.
func (r *Relay) openSurfaces() (sources []report.Source, err error) {
	if err := r.checkStores(); err != nil {
		return nil, err
	}
	for _, m := range r.cfg.Modules {
		s := &opened{module: m}
		if r.cfg.Serves(m.Name()) {
			s.Surface, s.Hooks, err = m.Open(&r.host)
		}
		if err != nil {
			if _, stores := m.(surface.Storer); !stores || !r.noData || r.cfg.Named {
				return nil, err
			}
			r.log.Warn("a surface is not served", "surface", m.Name(), "error", err)
			s.Surface, err = nil, nil
		}
		if s.Surface != nil {
			r.surfaces, sources = append(r.surfaces, s), append(sources, s.Report())
		} else if dormant, ok := m.(surface.Dormant); ok {
			sources = append(sources, dormant.Off(&r.host))
		}
	}
	return sources, nil
}

// stopSurfaces takes all surfaces through one phase of the shutdown.
func (r *Relay) stopSurfaces(phase surface.Phase) (err error) {
	for _, s := range r.surfaces {
		err = errors.Join(err, s.Stop(phase))
	}
	return err
}

// refusals implements serve.Config.Refusals.
func (r *Relay) refusals(path []byte) serve.Refusal {
	for _, s := range r.surfaces {
		if s.Refusals == nil {
			continue
		}
		if refusal := s.Refusals(path); refusal != nil {
			return refusal
		}
	}
	return nil
}

// busy implements serve.Config.Busy.
func (r *Relay) busy(h *http1.Head, reason string) *http1.Response {
	for _, s := range r.surfaces {
		if s.Busy == nil {
			continue
		}
		if response := s.Busy(h, reason); response != nil {
			return response
		}
	}
	return nil
}

// logPath implements serve.Config.LogPath.
func (r *Relay) logPath(path string) string {
	for _, m := range r.cfg.Modules {
		if masker, ok := m.(surface.PathMasker); ok {
			path = masker.MaskPath(path)
		}
	}
	return path
}
