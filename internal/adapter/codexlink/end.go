package codexlink

import (
	"bytes"
	"encoding/json"
)

// maxRecordsAfterEnd allows for what Codex may write to a transcript after a turn's end.
const maxRecordsAfterEnd = 16

// TurnEnd returns the payload of the record with which the transcript at a path ends
// a turn. It returns nil if that is not among the last records.
func TurnEnd(path, turn string) (end []byte) {
	readTranscript(path, func(t *transcript) { end = t.turnEnd(turn) })
	return end
}

func (t *transcript) turnEnd(turn string) []byte {
	later := 0
	for line := range t.backward() {
		if end := parseTurnEnd(line, turn); end != nil || later == maxRecordsAfterEnd {
			return end
		}
		later++
	}
	return nil
}

func parseTurnEnd(line []byte, turn string) []byte {
	if !bytes.Contains(line, []byte(`"task_complete"`)) && !bytes.Contains(line, []byte(`"turn_aborted"`)) {
		return nil // most records are long, and need no decoding
	}
	var record struct {
		Type    string
		Payload json.RawMessage
	}
	var event struct {
		Type string
		Turn string `json:"turn_id"`
	}
	if json.Unmarshal(line, &record) != nil || record.Type != "event_msg" || json.Unmarshal(record.Payload, &event) != nil {
		return nil
	}
	if ends := event.Type == "task_complete" || event.Type == "turn_aborted"; ends && event.Turn == turn {
		return record.Payload
	}
	return nil
}
