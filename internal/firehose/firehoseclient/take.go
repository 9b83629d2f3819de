package firehoseclient

import (
	"errors"

	"github.com/sluice-relay/sluice/codec/dagcbor"
	"github.com/sluice-relay/sluice/codec/firehose"
	"github.com/sluice-relay/sluice/internal/client"
)

// takeBatch handles a batch of messages and flushes.
func (f *follower) takeBatch(b *batch) error {
	start := 0
	for _, m := range b.list {
		if f.cut != "" { // another message followed, so it was malformed, not truncated
			f.malformed(f.cut)
			f.cut = ""
		}
		text := b.data[start:m.end]
		start = m.end
		if m.faulty != "" {
			f.malformed(m.faulty)
			continue
		}
		if err := f.take(text); err != nil {
			return err
		}
	}
	if len(b.list) == 0 {
		return nil
	}
	return f.flush()
}

// take scans one message and delivers it.
func (f *follower) take(text []byte) error {
	err := f.scanner.Scan(text, &f.frame)
	frame := &f.frame
	switch {
	case err == nil, errors.Is(err, firehose.ErrUnknownType):
	case errors.Is(err, dagcbor.ErrTruncated):
		// The library returns a message truncated by a disconnect as if it were
		// whole. It counts as malformed only if another one follows.
		f.cut = reason(err)
		return nil
	default:
		f.malformed(reason(err))
		if frame.Seq > f.last && firehose.ReactionTo(err) == firehose.SkipFrame {
			f.last, f.begun = frame.Seq, true
			f.cursor, f.hasCursor = frame.Seq, true
		}
		return nil
	}
	switch frame.Kind() {
	case firehose.KindInfo:
		return f.info(text)
	case firehose.KindError:
		return f.failed(text)
	}
	if frame.Seq == 0 { // of an unknown type
		return f.hand(text)
	}
	if frame.Seq <= f.last {
		f.stats.NotRising++
		if client.ShouldReport(f.stats.NotRising) {
			f.sink.Notice(Notice{Kind: NotRising, Seq: frame.Seq, Last: f.last})
		}
		return nil
	}
	if err := f.hand(text); err != nil {
		return err
	}
	f.last, f.begun = frame.Seq, true
	f.cursor, f.hasCursor = frame.Seq, true
	if frame.Kind() != firehose.KindUnknown {
		f.stats.Frames++
		if f.stats.Frames == f.o.Count {
			return client.ErrDone
		}
	}
	return nil
}

func (f *follower) hand(text []byte) error {
	if err := f.sink.Frame(text, &f.frame); err != nil {
		return client.SinkError{Err: err}
	}
	return nil
}

// info takes an #info (F20, F22).
func (f *follower) info(text []byte) error {
	name, message := string(f.frame.Name), client.Clean(string(f.frame.Message))
	if name == firehose.OutdatedCursor {
		f.sink.Notice(Notice{Kind: Outdated, Text: client.Join(name, message)})
		if !f.begun {
			f.last = 0 // a relay that lost its state may restart its numbers (F26)
		}
	} else {
		f.sink.Notice(Notice{Kind: Told, Text: client.Join(client.Clean(name), message)})
	}
	return f.hand(text)
}

// failed handles an error frame, which ends the connection (F49).
func (f *follower) failed(text []byte) error {
	name, message := client.Clean(string(f.frame.Name)), client.Clean(string(f.frame.Message))
	if err := f.hand(text); err != nil {
		return err
	}
	if name == firehose.FutureCursor {
		return &client.Refusal{Name: name, Text: client.Join(message, "the cursor belongs to another stream, or the relay has lost its state")}
	}
	return errors.New("the relay says " + client.Join(name, message)) // retried (F32)
}

// reason returns a scanner's error without the reaction that it recommends.
// This client keeps reading, since the next message may be valid.
func reason(err error) string {
	if scan, ok := errors.AsType[*firehose.ScanError](err); ok {
		err = scan.Err
	}
	return client.Clean(err.Error())
}

func (f *follower) malformed(text string) {
	f.stats.Malformed++
	if client.ShouldReport(f.stats.Malformed) {
		f.sink.Notice(Notice{Kind: Malformed, Text: text})
	}
}
