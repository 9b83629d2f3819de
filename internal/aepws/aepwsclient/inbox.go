package aepwsclient

import (
	"context"

	"github.com/sluice-relay/sluice/internal/client"
)

// maxWaiting is how many messages the inbox holds.
const maxWaiting = 4096

type message struct {
	text   []byte
	faulty string // why the message is unusable, or ""
}

// inbox holds messages that own their text.
type inbox struct{ *client.Inbox[[]message] }

func newInbox() *inbox { return &inbox{client.NewInbox[[]message](maxWaiting)} }

func (b *inbox) put(ctx context.Context, m message) error {
	return b.Put(ctx, len(m.text), func(list *[]message) { *list = append(*list, m) })
}
