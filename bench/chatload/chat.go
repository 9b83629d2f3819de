package chatload

import (
	"context"
	"crypto/rand"
	"fmt"
	mathrand "math/rand/v2"
	"strings"
	"time"

	sluice "github.com/sluice-relay/sluice/engine/client"
)

const tokensPerSecond = 50

// words make tokens of about four characters, like a model's in English.
var words = strings.Fields("a an the of to in is it on we you and for not can was has your that with this from will have sent item paid days order price")

// chat is one session with one reply and its reader.
type chat struct {
	// Immutable after construction.
	client  *sluice.Client
	session *sluice.Session
	run     sluice.Attributes
	tokens  []string

	begins time.Time // set before write runs

	// Owned by read.
	firstRead, wholeRead time.Time
	pieces               int
}

// newChat starts a run in a session with the attributes of docs/examples/chat.
func newChat(ctx context.Context, client *sluice.Client, number, tokenCount int) (*chat, error) {
	user := fmt.Sprintf("user-%d", number)
	session, err := client.OpenSession(user+":"+rand.Text(), sluice.SessionOptions{Attributes: sluice.Attributes{"chatuser": user}})
	if err != nil {
		return nil, err
	}
	c := &chat{client: client, session: session, run: sluice.Attributes{"run": rand.Text()}}
	for range tokenCount {
		c.tokens = append(c.tokens, " "+words[mathrand.IntN(len(words))])
	}
	_, err = session.Emit(ctx, "run.started", nil, c.run)
	return c, err
}

func (c *chat) due(token int) time.Time {
	return c.begins.Add(time.Duration(token) * time.Second / tokensPerSecond)
}

func (c *chat) write(ctx context.Context, join time.Duration) error {
	writer, err := c.session.Reply(sluice.ReplyOptions{Join: join, Attributes: c.run})
	if err != nil {
		return err
	}
	for i, token := range c.tokens {
		time.Sleep(time.Until(c.due(i)))
		if err := writer.Write(ctx, token); err != nil {
			return err
		}
	}
	if err := writer.End(ctx); err != nil {
		return err
	}
	_, err = c.session.Emit(ctx, "run.finished", nil, c.run)
	return err
}

// read follows the reply to its end. It calls connected when it has the run's
// start, or has failed.
func (c *chat) read(ctx context.Context, connected func()) error {
	defer connected()
	var replies sluice.Replies
	options := sluice.FollowOptions{Filter: map[string]any{"session": c.session.Name()}, Cursor: "start", Delay: -1}
	for item, err := range c.client.Follow(ctx, options) {
		if err != nil {
			return err
		}
		connected()
		for _, reply := range replies.Add(item) {
			if reply.Done {
				c.wholeRead = time.Now()
				return c.check(reply)
			}
			if c.pieces == 0 {
				c.firstRead = time.Now()
			}
			c.pieces++
		}
	}
	return fmt.Errorf("the stream of %s ended before its reply", c.session.Name())
}

// check also fails if the whole text has added something that the pieces lacked.
func (c *chat) check(whole sluice.Reply) error {
	if whole.Added != "" || whole.Text != strings.Join(c.tokens, "") {
		return fmt.Errorf("the pieces of %s are not the text that was written", c.session.Name())
	}
	return nil
}
