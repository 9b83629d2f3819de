package faults

import (
	"bytes"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-relay/sluice/codec/firehose"
	"github.com/sluice-relay/sluice/internal/testrig/overtls"
	"github.com/sluice-relay/sluice/internal/testrig/poll"
	"github.com/sluice-relay/sluice/internal/testrig/testrelay"
)

// call posts to a producer's route and checks the status and a part of the answer.
func (p *publisher) call(t *testing.T, route string, body []byte, status int, part string) string {
	t.Helper()
	req, err := http.NewRequest("POST", strings.TrimSuffix(p.url, "publish")+route, bytes.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+publishToken)
	res, err := p.http.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = res.Body.Close() }()
	text, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != status || !strings.Contains(string(text), part) {
		t.Fatalf("%s: %d %s, %v, want %d with %s", route, res.StatusCode, text, err, status, part)
	}
	return string(text)
}

// want waits for as many frames as there are messages, and compares them.
func (f *follower) want(t *testing.T, messages ...message) {
	t.Helper()
	poll.Until(t, "the frames", func() bool { return f.count() >= len(messages) })
	if got := f.got(); !slices.EqualFunc(got, messages, func(i item, m message) bool { return i.id == m.id }) {
		t.Fatalf("got %v, want %d other frames", got, len(messages))
	}
}

// F75: a producer's commit with an invalid path is published, counted and logged.
func TestPublishToleratesAPath(t *testing.T) {
	p := start(t, t.TempDir(), countFromOne)
	pub := newPublisher(p.Addr)
	defer pub.close()
	m := newRepo(0).commit(10)
	m.firehoseBody.(*firehose.Commit).Ops[0].Path = "note/one"
	pub.call(t, "publish", m.frame(1), 200, `{"seq":1}`)
	if n := metric(t, p, `sluice_firehose_tolerated_total{reason="nsid"}`); n != 1 {
		t.Errorf("counted %v frames, want 1", n)
	}
	poll.Until(t, "a log line", func() bool { return strings.Contains(p.Tail(), "ops[0].path") })
}

// F52: a frame whose blocks do not hold its commit gets no number.
func TestPublishChecksBlocks(t *testing.T) {
	pub := newPublisher(start(t, t.TempDir(), countFromOne).Addr)
	defer pub.close()
	r := newRepo(0)
	good, other := r.commit(10), r.commit(10).firehoseBody.(*firehose.Commit)
	c := *good.firehoseBody.(*firehose.Commit)
	for _, blocks := range [][]byte{nil, []byte("no CAR"), c.Blocks[:len(c.Blocks)-1], archive(c.Commit), other.Blocks} {
		c.Blocks = blocks
		pub.call(t, "publish", message{firehoseBody: &c}.frame(1), 400, "InvalidRequest")
		sync := firehose.Sync{DID: c.Repo, Rev: c.Rev, Time: c.Time, Blocks: blocks}
		pub.call(t, "publish?position=1", message{firehoseBody: &sync}.frame(1), 400, "blocks")
	}
	pub.call(t, "publish", good.frame(1), 200, `{"seq":1}`)

	c.TooBig = true // it may come without blocks, but not with wrong ones
	pub.call(t, "publish", message{firehoseBody: &c}.frame(1), 400, "InvalidRequest")
	c.Blocks = nil
	pub.call(t, "publish", message{firehoseBody: &c}.frame(1), 200, `{"seq":2}`)
}

// F43 to F47 over HTTP: frames wait for the producer's log, in order and within
// bounds, and those that the log has lost are never seen. Covers F52.
func TestFramesWaitForTheLog(t *testing.T) {
	dir := t.TempDir()
	p := start(t, dir, countFromOne, "FIREHOSE_REPLAY_FRAMES=4", "FIREHOSE_REPLAY_BYTES=10000")
	pub, f, r := newPublisher(p.Addr), follow(t, p.Addr, noCursor), newRepo(0)
	defer pub.close()
	first, second, lost, account := r.commit(10), r.commit(10), r.commit(10), r.account()
	pub.call(t, "publish?position=5", first.frame(1), 202, `"held":1`)
	pub.call(t, "publish?position=6", r.commit(10000).frame(1), 503, "10000 bytes (FIREHOSE_REPLAY_BYTES)")
	pub.call(t, "publish?position=6", second.frame(1), 202, `"held":2`)
	pub.call(t, "publish?position=7", lost.frame(1), 202, `"held":3`)
	pub.call(t, "publish", account.frame(1), 202, `"held":4`)
	pub.call(t, "publish", account.frame(1), 503, "4 frames (FIREHOSE_REPLAY_FRAMES)")
	pub.call(t, "synced?position=4", nil, 200, `"synced":4,"held":4`)
	pub.call(t, "synced?position=5", nil, 200, `"synced":5,"held":3`)
	pub.call(t, "synced?position=1", nil, 200, `"synced":5,"held":3`)
	f.want(t, first)

	pub.call(t, "reset?position=6", nil, 200, `"synced":6,"held":0`)
	late := r.commit(10)
	pub.call(t, "publish?position=6", late.frame(1), 200, `{"seq":4}`)
	f.want(t, first, second, account, late)

	pub.call(t, "reset?position=0", nil, 200, `"synced":0`)
	run := runMember.FindString(pub.call(t, "publish?position=1", lost.frame(1), 202, `"held":1`))
	for _, route := range []string{"publish?position=", "publish?position=-1", "publish?position=1&position=2", "synced", "reset?position=18446744073709551616"} {
		pub.call(t, route, late.frame(1), 400, "position")
	}
	if err := p.Stop(); err != nil {
		t.Fatal(err)
	}
	if got := f.end(t); len(got) != 4 {
		t.Errorf("the stop released a held frame: %v", got)
	}
	again := newPublisher(start(t, dir, countFromOne).Addr)
	defer again.close()
	if answer := again.call(t, "synced?position=1", nil, 200, `"held":0`); strings.Contains(answer, run) {
		t.Errorf("a restart is not visible in %s", answer)
	}
}

// F40 over HTTP: consumers and followed hosts wait for the producer. Its boot
// frames outlast the ring's bounds, and its held frames delay no host.
func TestConsumersWaitForTheProducer(t *testing.T) {
	host := startSource(t)
	p := start(t, t.TempDir(), countFromOne, "FIREHOSE_WAIT_FOR_PRODUCER=1", "FIREHOSE_REPLAY_FRAMES=2", "FIREHOSE_UPSTREAMS=ws://"+host.addr)
	pub, r := newPublisher(p.Addr), newRepo(0)
	defer pub.close()
	var all []message
	for i := range 6 {
		all = append(all, r.sync())
		pub.call(t, "publish", all[i].frame(1), 200, "seq")
	}
	if _, err := subscribe(p.Addr, 0, 0); err == nil || !strings.Contains(err.Error(), "503") || host.connections() != 0 {
		t.Fatalf("while booting: consumer %v, %d connections to the host", err, host.connections())
	}
	poll.Until(t, "readiness", func() bool { status, _ := testrelay.Readiness(t, p); return status == http.StatusOK })
	pub.call(t, "publish?position=1", r.commit(10).frame(1), 202, `"listening":false`)
	for range 2 {
		pub.call(t, "listening", nil, 200, `"listening":true,"synced":0,"held":1`)
	}
	f := follow(t, p.Addr, 0)
	poll.Until(t, "the host's connection", func() bool { return host.connections() == 1 })
	forwarded := newRepo(1).commit(10)
	host.add(forwarded)
	f.want(t, append(all, forwarded)...)
	testrelay.CheckLog(t, p)
}

var runMember = regexp.MustCompile(`"run":"\w+"`)

// The manual's producer example prints what its comments say. Covers F52.
func TestManualsProducerExample(t *testing.T) {
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip("curl is not installed")
	}
	manual, err := os.ReadFile("../../../../docs/other-protocols/firehose.md")
	script := regexp.MustCompile("(?s)```sh\n(post\\(\\).*?)```").FindSubmatch(manual)
	if script == nil {
		t.Fatalf("no example in the manual: %v", err)
	}
	dir, r := t.TempDir(), newRepo(0)
	messages := []message{r.sync(), r.commit(10), r.account()}
	for i, name := range []string{"sync.cbor", "commit.cbor", "account.cbor"} {
		if err := os.WriteFile(filepath.Join(dir, name), messages[i].frame(1), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	p := start(t, dir, countFromOne, "FIREHOSE_WAIT_FOR_PRODUCER=1")
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", string(script[1]))
	cmd.Dir = dir
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "RELAY=" + overtls.URL(t, p.Addr), "CURL_CA_BUNDLE=" + overtls.CAFile(t), "FIREHOSE_PUBLISH_TOKEN=" + publishToken}
	got, err := cmd.CombinedOutput()
	var want []byte
	for _, comment := range regexp.MustCompile(`(?m)^# (.*\n)`).FindAllSubmatch(script[1], -1) {
		want = append(want, comment[1]...)
	}
	if err != nil || !bytes.Equal(runMember.ReplaceAll(got, nil), runMember.ReplaceAll(want, nil)) {
		t.Fatalf("%v, printed:\n%s\nwant:\n%s", err, got, want)
	}
	follow(t, p.Addr, 0).want(t, messages...)
}
