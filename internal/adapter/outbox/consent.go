package outbox

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/client"
	"github.com/sluice-relay/sluice/internal/lib/platform"
)

// consentFile holds the address of the only relay that may get the log's content.
// It is written before any such event, and removed after the last is reduced.
const consentFile = "content-for"

// loadForRelay loads the log, without content that was meant for another relay (R2142).
func (o *Outbox) loadForRelay() error {
	path, relay := filepath.Join(o.cfg.Dir, consentFile), o.cfg.Relay.String()
	meantFor, err := os.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist), err == nil && string(meantFor) == relay:
		err = o.load()
	case err == nil:
		if err = o.loadWithoutContent(); err == nil {
			err = platform.Remove(path)
		}
	}
	if err != nil || !o.cfg.BindContent || string(meantFor) == relay {
		return err
	}
	return client.WriteFile(path, []byte(relay))
}

// loadWithoutContent reduces all events to metadata, on disk too. None then counts
// as acknowledged, because the offsets have changed, and so has the relay.
func (o *Outbox) loadWithoutContent() error {
	entries, err := os.ReadDir(o.cfg.Dir)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if filepath.Ext(entry.Name()) != segmentSuffix {
			continue
		}
		if err := reduceSegment(filepath.Join(o.cfg.Dir, entry.Name())); err != nil {
			return err
		}
	}
	if err := o.load(); err != nil {
		return err
	}
	o.update(func() {
		for _, g := range o.segments {
			g.acked = position{}
		}
		kept := o.kept[:0]
		for _, k := range o.kept {
			if k.Text = withoutContent(k.Text); k.Text != nil {
				kept = append(kept, k)
			}
		}
		o.kept = kept
		o.unsaved, o.keptUnsaved = true, true
	})
	o.cfg.Log.Info("the relay has changed, so the logged events keep only their metadata")
	return o.save()
}

// reduceSegment keeps the file's time, which tells how long its session is idle.
func reduceSegment(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	text, err := readSegment(path)
	if err != nil {
		return err
	}
	var reduced []byte
	for line := range bytes.Lines(wholeLines(text)) {
		// An invalid event leaves an empty line, which is counted as damaged.
		reduced = append(reduced, withoutContent(line[:len(line)-1])...)
		reduced = append(reduced, '\n')
	}
	if err := client.WriteFile(path, reduced); err != nil {
		return err
	}
	return os.Chtimes(path, info.ModTime(), info.ModTime())
}

// withoutContent returns an event at the level metadata or below, or nil if it is
// not valid.
func withoutContent(text []byte) []byte {
	var e struct{ Capture string }
	if json.Unmarshal(text, &e) == nil && (e.Capture == "metadata" || e.Capture == "none") {
		return text
	}
	reduced, err := aep.Downlevel(nil, text, aep.LevelMetadata)
	if err != nil {
		return nil
	}
	return reduced
}
