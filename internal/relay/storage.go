package relay

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/admin"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/surface"
)

// unusedPoll is how late the relay notices that an unused file is gone.
const unusedPoll = time.Second

// findUnusedFiles warns of the files that earlier settings have left. No retention and no
// erasure reaches them (R3927).
func (r *Relay) findUnusedFiles() {
	var names []string
	for _, m := range r.cfg.Modules {
		abandoner, ok := m.(surface.Abandoner)
		if !ok {
			continue
		}
		name := abandoner.UnusedFile(r.cfg.Serves(m.Name()))
		path := filepath.Join(r.cfg.Data, name)
		if _, err := os.Stat(path); name != "" && err == nil {
			names = append(names, name)
			r.log.Warn("the data directory has a history that this relay does not use", "path", path, "advice", admin.UnusedFileAdvice)
		}
	}
	r.unusedFiles.Store(&names)
}

// watchUnusedFiles ends the warning about a file once it is removed.
func (r *Relay) watchUnusedFiles() {
	if len(*r.unusedFiles.Load()) == 0 {
		return
	}
	r.host.Every(unusedPoll, func() {
		left := slices.DeleteFunc(slices.Clone(*r.unusedFiles.Load()), func(name string) bool {
			_, err := os.Stat(filepath.Join(r.cfg.Data, name))
			return errors.Is(err, fs.ErrNotExist)
		})
		r.unusedFiles.Store(&left)
	})
}

// storage lists the data that needs the operator. It never blocks.
func (r *Relay) storage() admin.Storage {
	s := admin.Storage{Withheld: []admin.WithheldFleet{}, UnusedFiles: *r.unusedFiles.Load()}
	for _, f := range r.withholding.List() {
		fleet := admin.WithheldFleet{Fleet: f.Fleet, Erased: f.Erased.UTC(), FoundIn: f.Place}
		if f.Err != nil {
			fleet.Error = f.Err.Error()
		}
		s.Withheld = append(s.Withheld, fleet)
	}
	return s
}

// wantsStorage reports whether an operator of the whole relay asks for that list (R3926).
func (r *Relay) wantsStorage(x *serve.Exchange) bool {
	if string(x.Head.RawQuery) != admin.StorageQuery || !r.host.Auth.Enabled() {
		return false
	}
	header, _ := x.Head.Authorization()
	g, err := r.host.Auth.Authenticate(header, "", x.Now())
	return err == nil && g.Can(auth.Operate) && g.Filter == nil && g.Fleet == auth.DefaultFleet
}

func (r *Relay) serveStorage(x *serve.Exchange) {
	body, _ := json.Marshal(r.storage()) // its times come from the access file, and are not far ahead
	x.Respond(&http1.Response{Status: 200, Fields: reloadsFields, Body: body, KeepAlive: true})
}
