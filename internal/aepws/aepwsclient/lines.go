package aepwsclient

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/sluice-relay/sluice/codec/aepws"
	"github.com/sluice-relay/sluice/internal/client/input"
)

// maxLineBytes is the longest line accepted, whatever the relay's limit.
const maxLineBytes = 16 << 20

// line is one record of the input. The receiver owns its Text.
type line struct {
	input.Record
	err error // read error after the last record
}

// filler completes the envelopes of lines. One goroutine.
type filler struct {
	source  string // for lines without one
	mode    aepws.Mode
	ids     *aepws.IDs
	scanner aepws.Scanner
	env     aepws.Envelope
}

// errControl rejects a control event, which the relay would execute instead of
// publishing (B28).
var errControl = errors.New("events of the relay's own families (session, subscription, event, capabilities) cannot be published")

// fill adds a line's missing version fields, id, source, time and, if
// configured, mode. acknowledged reports whether the relay will reply (B55).
// event may alias text. The error tells the user why the line cannot be
// published.
func (f *filler) fill(text []byte, now time.Time) (event []byte, id string, acknowledged bool, err error) {
	if err := f.scanner.Scan(text, &f.env); err != nil {
		return nil, "", false, err
	}
	if event = f.complete(text, now); len(event) != len(text) {
		if err := f.scanner.Scan(event, &f.env); err != nil {
			return nil, "", false, err
		}
	}
	e := &f.env
	switch {
	case e.Kind.Control():
		return nil, "", false, errControl
	case len(e.Faults) > 0:
		return nil, "", false, fmt.Errorf("%s: %s", e.Faults[0].Code, e.Faults[0].Text)
	}
	return event, string(e.ID), e.Mode != aepws.BestEffort, nil
}

// complete inserts the missing members before the existing ones.
func (f *filler) complete(text []byte, now time.Time) []byte {
	var version, id, from, created, delivery bool
	count := 0
	for m := membersOf(text); m.Next(); count++ {
		switch string(m.Name()) {
		case "aep_version", "spec_version":
			version = true
		case "id":
			id = true
		case "source":
			from = true
		case "created_at":
			created = true
		case "delivery":
			delivery = true
		}
	}
	add := append(make([]byte, 0, len(text)+256), '{')
	member := func(name string, value any) {
		if len(add) > 1 {
			add = append(add, ',')
		}
		raw, _ := json.Marshal(value) // cannot fail: only strings are involved
		add = append(append(append(append(add, '"'), name...), '"', ':'), raw...)
	}
	if !version {
		member("aep_version", aepws.Version)
		member("spec_version", aepws.Version)
	}
	if !id {
		member("id", string(f.ids.AppendEvent(nil, now)))
	}
	if !from {
		member("source", f.source)
	}
	if !created {
		member("created_at", timeText(now))
	}
	if !delivery && f.mode != aepws.ModeAbsent {
		member("delivery", map[string]string{"mode": f.mode.String()})
	}
	if len(add) == 1 {
		return text
	}
	if count > 0 {
		add = append(add, ',')
	}
	return append(add, text[bytes.IndexByte(text, '{')+1:]...)
}
