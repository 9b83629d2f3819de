package push

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/internal/auth"
	"github.com/sluice-relay/sluice/internal/lib/termsafe"
)

// These keep a message within webpush.MaxPlaintextBytes, even if JSON escapes every byte of a name.
const (
	maxNameBytes     = 64
	maxFragmentBytes = 1200
)

// maxTTL is how long a push service keeps a message for a device that is offline.
const maxTTL = 24 * time.Hour

// A push service keeps only the latest message of a topic (RFC 8030, section 5.4). Apple's
// decodes a topic as base64url, so it would refuse the nine letters of "questions".
const (
	questionsTopic = "asks"
	runsTopic      = "runs"
)

// questionsTag marks a message of questions that names none. It replaces the last such
// notification, and the board closes it when no question waits.
const questionsTag = "questions"

// agentTitles has the names that the board shows.
var agentTitles = map[string]string{
	"claude-code": "Claude Code", "codex": "Codex", "gemini-cli": "Gemini CLI", "qwen-code": "Qwen Code",
	"vscode": "VS Code", "opencode": "OpenCode", "ask": "A program",
}

// toolName matches no command line or path, which a publisher might put into a subject.
var toolName = regexp.MustCompile(`^[\w.:-]+$`)

// message is the plaintext of a push, and its headers (R2210).
type message struct {
	Title    string `json:"title"`
	Body     string `json:"body"`
	Tag      string `json:"tag"`
	Fragment string `json:"fragment"`
	Count    int    `json:"count,omitempty"`

	ttl    time.Duration
	urgent bool
	topic  string
}

var testMessage = message{Title: "Notifications work", Body: "This is a test from your relay.", Tag: "test", ttl: time.Minute, urgent: true}

// words are all that a message may say of an event.
type words struct {
	agent, project string
	tool           string // that a permission is for
	fragment       string
}

func wordsOf(fleet string, ev *aep.Event) words {
	w := words{agent: cmp.Or(agentTitles[ev.Agent()], shortName(ev.Agent())), project: shortName(attribute(ev, aep.AttrProject))}
	w.fragment = "#session=" + url.QueryEscape(ev.Session())
	if ev.Type() == questionType {
		w.fragment += "&question=" + url.QueryEscape(ev.ID())
	}
	if fleet != auth.DefaultFleet {
		w.fragment += "&fleet=" + url.QueryEscape(fleet)
	}
	if len(w.fragment) > maxFragmentBytes {
		w.fragment = "" // the inbox shows it
	}
	if subject, _ := ev.Subject(); ev.DataString("kind") == "permission" && toolName.MatchString(subject) {
		w.tool = shortName(subject)
	}
	return w
}

// attribute returns a copy, or "".
func attribute(ev *aep.Event, name string) string {
	v, ok := ev.Lookup(name)
	if !ok {
		return ""
	}
	return string(v.AppendString(nil))
}

// shortName returns a copy on one line.
func shortName(text string) string {
	return strings.Clone(termsafe.Replace(termsafe.Truncate(text, maxNameBytes, "..."), ' '))
}

// messageOf words fresh notices that are all of questions, or all of runs. The message may
// replace one that has not arrived, so it also counts the questions that wait (R2883).
func messageOf(fresh, waiting []notice, ceiling aep.Ceiling) message {
	all := distinct(slices.Concat(waiting, fresh))
	m := messageOfOne(fresh[0], ceiling)
	if len(all) > 1 {
		m.Body = "Open the board to see them."
		if len(fresh) == 1 {
			m.Body = "New: " + m.Title
		}
		m.Title = burstTitle(all)
		m.Count = len(all)
		m.Fragment = ""
	}
	now := time.Now()
	m.ttl = time.Second // Edge's service refuses 0
	for _, n := range slices.Concat(waiting, fresh) {
		m.ttl = max(m.ttl, n.ttl(now))
	}
	if fresh[0].typ != questionType {
		m.topic = runsTopic
		return m
	}
	m.topic = questionsTopic
	m.urgent = true
	if m.Fragment == "" {
		m.Tag = questionsTag
	}
	return m
}

func messageOfOne(n notice, ceiling aep.Ceiling) message {
	m := message{Tag: hex.EncodeToString(n.key[:]), Fragment: n.fragment}
	switch n.typ {
	case questionType:
		m.Title, m.Body = n.agent+" asks", "A question waits."
		if n.tool != "" && ceiling != aep.CeilingAt(aep.LevelNone) {
			m.Body = "Permission for " + n.tool
		}
	case failedType:
		m.Title, m.Body = n.agent+" failed", "The run has failed."
	default:
		m.Title, m.Body = n.agent+" finished", "The run has finished."
	}
	if name := cmp.Or(n.project, shortName(n.state.Project)); name != "" {
		m.Title += " in " + name
	}
	return m
}

func burstTitle(notices []notice) string {
	failed := 0
	for _, n := range notices {
		if n.typ == failedType {
			failed++
		}
	}
	switch count := len(notices); {
	case notices[0].typ == questionType:
		return fmt.Sprintf("%d questions wait", count)
	case failed == 0:
		return fmt.Sprintf("%d runs finished", count)
	case failed == count:
		return fmt.Sprintf("%d runs failed", count)
	default:
		return fmt.Sprintf("%d runs ended, and %d of them failed", count, failed)
	}
}
