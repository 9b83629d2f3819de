package aepwsclient

import (
	"encoding/json"
	"fmt"

	"github.com/sluice-relay/sluice/codec/aepws"
	"github.com/sluice-relay/sluice/codec/rawjson"
)

// membersOf iterates over a JSON object that a Scanner has validated. Names are
// not unescaped, because no relay escapes those that are needed here.
func membersOf(text []byte) rawjson.Members {
	return rawjson.MembersOf(text[rawjson.SkipSpace(text, 0):])
}

// Delivery is the relay's metadata for one delivery (B57, B58, B60).
type Delivery struct {
	Mode           aepws.Mode
	Sequence       int64  // the event's number
	Cursor         string // of the event
	SubscriptionID string
	Attempt        int   // 2 or more for a redelivery
	Dropped        int64 // events that were skipped just before
}

// deliveryOf reads the delivery of an event that a Scanner has read into e.
func deliveryOf(text []byte, e *aepws.Envelope) (d Delivery, err error) {
	var raw []byte
	for m := membersOf(text); m.Next(); {
		if string(m.Name()) == "delivery" {
			raw = m.Value
		}
	}
	if raw == nil {
		return d, fmt.Errorf("the event has no delivery")
	}
	var in struct {
		Sequence       int64  `json:"sequence"`
		Cursor         string `json:"cursor"`
		SubscriptionID string `json:"subscription_id"`
		Attempt        int    `json:"attempt"`
		Dropped        int64  `json:"dropped"`
	}
	if err := json.Unmarshal(raw, &in); err != nil {
		return d, fmt.Errorf("delivery: %w", err)
	}
	_, sequence, err := aepws.ParseCursor([]byte(in.Cursor))
	switch {
	case err != nil:
		return d, fmt.Errorf("delivery.cursor: %w", err)
	case in.Sequence != sequence || sequence < 1:
		return d, fmt.Errorf("delivery.sequence is not the number in delivery.cursor")
	}
	return Delivery{
		Mode: aepws.Effective(e.Mode, e.Mode), Sequence: sequence, Cursor: in.Cursor,
		SubscriptionID: in.SubscriptionID, Attempt: in.Attempt, Dropped: max(in.Dropped, 0),
	}, nil
}
