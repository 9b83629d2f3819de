package codexlink

import (
	"bytes"
	"encoding/json"
	"io"
	"iter"
	"os"
	"slices"
)

const (
	// maxScanBytes bounds how much of a transcript's end is read.
	maxScanBytes = 256 << 20
	// scanBytes is read at a time. A longer record comes in pieces, which do not parse.
	scanBytes = 1 << 20
)

// permissionHook is the payload of a PermissionRequest.
type permissionHook struct {
	Name       string          `json:"hook_event_name"`
	Turn       string          `json:"turn_id"`
	Transcript string          `json:"transcript_path"`
	Tool       string          `json:"tool_name"`
	Input      json.RawMessage `json:"tool_input"`
}

func parsePermissionHook(payload []byte) (hook permissionHook, ok bool) {
	err := json.Unmarshal(payload, &hook)
	return hook, err == nil && hook.Name == "PermissionRequest"
}

// transcript is a thread's file of records, with one JSON object on each line.
type transcript struct {
	text     io.ReaderAt
	size     int64
	complete bool // backward has come to the first line
}

// readTranscript calls read with the transcript at a path, if it can be opened.
func readTranscript(path string, read func(*transcript)) {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() { // opening a pipe would block
		return
	}
	file, err := os.Open(path)
	if err != nil {
		return
	}
	defer func() { _ = file.Close() }()
	read(&transcript{text: file, size: info.Size()})
}

// backward yields the lines that are not empty, last first. Each is borrowed until
// the next.
func (t *transcript) backward() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		buffer := make([]byte, min(t.size, scanBytes))
		end := t.size
		for end > max(0, t.size-maxScanBytes) {
			start := max(0, end-scanBytes)
			text := buffer[:end-start]
			if _, err := t.text.ReadAt(text, start); err != nil {
				return
			}
			end = start
			if cut := bytes.IndexByte(text, '\n'); start > 0 && cut >= 0 {
				end += int64(cut) // the first line is read again, with its beginning
				text = text[cut:]
			}
			for _, line := range slices.Backward(bytes.Split(text, []byte("\n"))) {
				if len(line) > 0 && !yield(line) {
					return
				}
			}
		}
		t.complete = end == 0
	}
}
