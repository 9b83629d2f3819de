package codexlink

import (
	"bytes"
	"encoding/json"
	"io"
	"os"
	"slices"
)

const (
	// maxScanBytes bounds how far from a transcript's end a turn may have begun.
	maxScanBytes = 256 << 20
	// scanBytes is read at a time. A longer record is skipped.
	scanBytes = 1 << 20
)

// ReviewsItself reports whether a hook's payload is a PermissionRequest that Codex's
// automatic reviewer decides. Only the transcript says so. If it cannot be read, the
// request counts as a person's.
func ReviewsItself(payload []byte) bool {
	var hook struct {
		Name       string `json:"hook_event_name"`
		Turn       string `json:"turn_id"`
		Transcript string `json:"transcript_path"`
	}
	if json.Unmarshal(payload, &hook) != nil || hook.Name != "PermissionRequest" {
		return false
	}
	info, err := os.Stat(hook.Transcript)
	if err != nil || !info.Mode().IsRegular() { // opening a pipe would block
		return false
	}
	file, err := os.Open(hook.Transcript)
	if err != nil {
		return false
	}
	defer func() { _ = file.Close() }()
	latest := latestTurnContext(file, info.Size())
	if latest.Turn != "" && latest.Turn != hook.Turn {
		return false
	}
	return latest.Reviewer == "auto_review" || latest.Reviewer == "guardian_subagent" // the older name
}

// turnContext is the record of a turn's settings.
type turnContext struct {
	Turn     string `json:"turn_id"`
	Reviewer string `json:"approvals_reviewer"`
}

// latestTurnContext reads a transcript backwards. It returns zero if it finds none.
func latestTurnContext(transcript io.ReaderAt, size int64) turnContext {
	buffer := make([]byte, min(size, scanBytes))
	for end := size; end > max(0, size-maxScanBytes); {
		start := max(0, end-scanBytes)
		text := buffer[:end-start]
		if _, err := transcript.ReadAt(text, start); err != nil {
			break
		}
		for _, line := range slices.Backward(bytes.Split(text, []byte("\n"))) {
			var record struct {
				Type    string
				Payload turnContext
			}
			if bytes.Contains(line, []byte(`"turn_context"`)) && json.Unmarshal(line, &record) == nil && record.Type == "turn_context" {
				return record.Payload
			}
		}
		end = start
		if cut := bytes.IndexByte(text, '\n'); start > 0 && cut > 0 {
			end += int64(cut) // the first line is read again, with its beginning
		}
	}
	return turnContext{}
}
