package firehoseclient

import (
	"context"

	"github.com/sluice-relay/sluice/internal/client"
)

// keptBytes is the largest buffer that is reused for the next batch.
const keptBytes = 2 * client.InboxBytes

// batch holds consecutive messages in one buffer. The zero value is empty.
type batch struct {
	data []byte
	list []message
}

type message struct {
	end    int    // in the batch's data
	faulty string // why the message is unusable, or ""
}

func (b *batch) reset() {
	if cap(b.data) > keptBytes {
		b.data = nil
	}
	b.data, b.list = b.data[:0], b.list[:0]
}

// inbox alternates between two batches: one is filled while the other is handled.
type inbox struct {
	*client.Inbox[batch]
	lent batch // owned by the caller of take
}

func newInbox() *inbox { return &inbox{Inbox: client.NewInbox[batch](client.InboxBytes / 16)} }

// put copies text into the current batch.
func (b *inbox) put(ctx context.Context, text []byte, faulty string) error {
	return b.Put(ctx, len(text), func(to *batch) {
		to.data = append(to.data, text...)
		to.list = append(to.list, message{end: len(to.data), faulty: faulty})
	})
}

// take is Take for a batch that is valid until the next call.
func (b *inbox) take() (lent *batch, ended bool, err error) {
	b.lent.reset()
	b.lent, ended, err = b.Take(b.lent)
	return &b.lent, ended, err
}
