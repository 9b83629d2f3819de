package client

import (
	"bufio"
	"bytes"
	"cmp"
	"compress/gzip"
	"errors"
	"io"
	"net/http"
	"time"
)

// block is a message of server-sent events. Its data is transferred.
type block struct {
	name, id string
	data     []byte
	retry    time.Duration
}

// readStream is readBlocks for a body that may be in gzip.
func readStream(header http.Header, body io.Reader, handle func(block) error) error {
	if header.Get("Content-Encoding") != "gzip" {
		return readBlocks(body, handle)
	}
	text, err := gzip.NewReader(body)
	if err != nil {
		return err
	}
	return readBlocks(text, handle)
}

// readBlocks passes each complete block to handle, until either fails.
func readBlocks(r io.Reader, handle func(block) error) error {
	tooLong := failure(KindRefused, "limit-exceeded", "an event is longer than 16 MiB")
	lines := bufio.NewScanner(r)
	lines.Buffer(make([]byte, 32<<10), maxMessageBytes+1<<10)
	var b block
	for lines.Scan() {
		field, text, _ := bytes.Cut(lines.Bytes(), []byte(":"))
		text = bytes.TrimPrefix(text, []byte(" "))
		switch string(field) {
		case "event":
			b.name = string(text)
		case "id":
			b.id = string(text)
		case "retry":
			b.retry = waitOf(string(text), time.Millisecond)
		case "data":
			if len(b.data)+len(text) > maxMessageBytes {
				return tooLong
			}
			if b.data != nil {
				b.data = append(b.data, '\n')
			}
			b.data = append(b.data, text...)
		}
		if len(lines.Bytes()) == 0 {
			if err := handle(b); err != nil {
				return err
			}
			b = block{}
		}
	}
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return tooLong
	}
	return cmp.Or(lines.Err(), errors.New("the stream has ended"))
}
