package device

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"errors"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-relay/sluice/codec/synccrypt"
	"github.com/sluice-relay/sluice/internal/sync/device/devicestore"
)

const (
	// openAlone is the page size below which one goroutine opens all envelopes.
	// Starting more costs as much as opening about ten.
	openAlone = 64
	// openRun is how many envelopes a goroutine takes at a time.
	openRun = 16
)

// opened is an envelope's event, or the reason why it was rejected.
type opened struct {
	event  devicestore.Event
	reason string // "" for an event
	id     string // of the event, as far as it is known
}

// openPage opens the envelopes of a page and classifies them (D11, D20, D32).
// The order is kept.
func (d *Device) openPage(id *synccrypt.Identity, p page, now time.Time) (events []devicestore.Event, refused []devicestore.Refusal) {
	all := make([]opened, len(p.events))
	open := func(from, to int) {
		for i := from; i < to; i++ {
			all[i] = d.open(id, p.events[i], now)
		}
	}
	if workers := min(runtime.GOMAXPROCS(0), len(all)/openRun); len(all) < openAlone || workers < 2 {
		open(0, len(all))
	} else {
		var next atomic.Int64
		var group sync.WaitGroup
		for range workers {
			group.Go(func() {
				for {
					from := int(next.Add(openRun)) - openRun
					if from >= len(all) {
						return
					}
					open(from, min(from+openRun, len(all)))
				}
			})
		}
		group.Wait()
	}
	events = make([]devicestore.Event, 0, len(all))
	for i := range all {
		if all[i].reason != "" {
			refused = append(refused, devicestore.Refusal{Reason: all[i].reason, Event: withoutToken(all[i].id, id)})
			continue
		}
		events = append(events, all[i].event)
	}
	return events, refused
}

func (d *Device) open(id *synccrypt.Identity, envelope []byte, now time.Time) opened {
	p, h, plain, err := id.OpenPayload(envelope)
	o := opened{id: h.EventID}
	unknown := errors.Is(err, synccrypt.ErrUnknown)
	switch {
	case unknown:
		if known, ok := d.upgraded(p, plain); ok {
			p, unknown = known, false
		}
	case errors.Is(err, synccrypt.ErrOtherOwner):
		o.reason = reasonOtherOwner
	case errors.Is(err, synccrypt.ErrTag):
		o.reason = reasonBadTag
	case errors.Is(err, synccrypt.ErrPayload):
		o.reason = reasonBadPayload
	case err != nil:
		o.reason = reasonBadEnvelope
	}
	if o.reason != "" {
		if o.id == "" {
			o.id = named(envelope)
		}
		return o
	}
	clock, err := synccrypt.ParseHLC(h.EventID)
	if err != nil || (p.HLC != h.EventID && (!unknown || p.HLC != "")) {
		o.reason = reasonBadPayload
		return o
	}
	o.event = event(p)
	o.event.ID = h.EventID
	switch {
	case unknown:
		o.event.Defer, o.event.Plain = devicestore.Unknown, plain
	case clock.Millis > now.Add(devicestore.MaxAhead).UnixMilli():
		o.event.Defer, o.event.Plain = devicestore.Future, plain
	}
	return o
}

// named returns the unauthenticated event id of a rejected envelope.
func named(envelope []byte) string {
	var e struct {
		EventID string `json:"eventId"`
	}
	_ = json.Unmarshal(envelope, &e) // unreadable JSON has no id
	return e.EventID
}

func event(p synccrypt.Payload) devicestore.Event {
	return devicestore.Event{
		ID: p.HLC, Key: devicestore.Key{Table: p.Table, ID: p.ID},
		Deleted: p.Deleted, Data: p.Row, Schema: p.SchemaVersion,
	}
}

// upgraded decodes a payload whose schema version is above 1 (D14). It reports
// false if the version is above the device's, or the form is unknown.
func (d *Device) upgraded(p synccrypt.Payload, plain []byte) (synccrypt.Payload, bool) {
	if p.SchemaVersion <= 1 || !d.readable(p.SchemaVersion) {
		return p, false
	}
	return wholeRow(p, plain)
}

// wholeRow reads a payload of any version that has the form of version 1.
func wholeRow(p synccrypt.Payload, plain []byte) (synccrypt.Payload, bool) {
	var form struct {
		SchemaVersion      int
		Table, ID, Op, HLC string
		Row                json.RawMessage
	}
	in := json.NewDecoder(bytes.NewReader(plain))
	in.DisallowUnknownFields()
	if in.Decode(&form) != nil || p.Table == "" || p.ID == "" || p.HLC == "" {
		return p, false
	}
	switch {
	case form.Op == "upsert" && len(form.Row) > 0 && form.Row[0] == '{':
		p.Row = form.Row
	case form.Op == "delete" && form.Row == nil:
		p.Deleted = true
	default:
		return p, false
	}
	return p, true
}

// reopen decodes a deferred event that is due. If its form is still unknown, it
// stays deferred until an upgrade (D32).
func (d *Device) reopen(plain []byte) (devicestore.Event, error) {
	p, err := synccrypt.DecodePayload(plain)
	if errors.Is(err, synccrypt.ErrUnknown) {
		if known, ok := d.upgraded(p, plain); ok {
			return event(known), nil
		}
		return devicestore.Event{ID: p.HLC, Defer: devicestore.Unknown, Schema: p.SchemaVersion}, nil
	}
	if err != nil {
		return devicestore.Event{}, err
	}
	return event(p), nil
}

// applyDue applies what was deferred and can be applied now (D20).
func (d *Device) applyDue() (rows int, err error) {
	version, err := d.SchemaVersion()
	if err == nil {
		err = d.store.ApplyRetractions()
	}
	if err != nil {
		return 0, err
	}
	defer d.warnOfLostEdits()
	return d.store.ApplyDue(d.o.Now(), version, d.reopen)
}

func (d *Device) seal(id *synccrypt.Identity, row devicestore.Row) ([]byte, error) {
	p := synccrypt.Payload{
		SchemaVersion: row.Schema, Table: row.Table, ID: row.ID, Deleted: row.Deleted, HLC: row.HLC,
	}
	if row.Schema == devicestore.Carried {
		if _, ok := wholeRow(p, row.Data); !ok {
			p.Table = "" // no stream: compaction must not let it replace its row
		}
		return id.SealPlain(nil, row.Data, &p, d.store.Device(), d.o.Now(), rand.Reader)
	}
	if !row.Deleted {
		p.Row = row.Data
	}
	return id.Seal(nil, &p, d.store.Device(), d.o.Now(), rand.Reader)
}
