package looptls

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/tls"
	"encoding/binary"
	"encoding/hex"
	"io"
	"strings"
	"testing"
)

// That a tls.Conn survives temporary read errors is not a documented promise.
func TestInputSplitAtEveryByte(t *testing.T) {
	for _, version := range []uint16{tls.VersionTLS12, tls.VersionTLS13} {
		for _, piece := range []int{1, 2, 5, 6, 1000, 16 << 10} {
			r, cfg := newRig(t), clientConfig()
			cfg.MaxVersion = version
			p := r.accept()
			p.piece = piece
			client, want := tls.Client(p, cfg), pattern(40_000)
			_, err := client.Write(want)
			if r.settle(); err != nil || !bytes.Equal(p.app.data, want) || p.conn.partial != nil {
				t.Errorf("version %x in pieces of %d: error %v, %d bytes", version, piece, err, len(p.app.data))
			}
		}
	}
}

func TestRecordsOfOneReadComeInOneCall(t *testing.T) {
	p, client := newRig(t).connect(clientConfig())
	p.hold = true
	for _, text := range []string{"one ", "two ", "three"} {
		_, _ = io.WriteString(client, text)
	}
	if p.release(); string(p.app.data) != "one two three" || p.app.calls != 1 {
		t.Errorf("%q in %d calls", p.app.data, p.app.calls)
	}
}

// R944, TLS-4
func TestHalfCloseIsHeardOnce(t *testing.T) {
	for _, order := range []string{"notify", "fin", "notify fin"} {
		for keepOpen, state := range map[bool]string{true: "open", false: "closed"} {
			p, client := newRig(t).connect(clientConfig())
			p.app.keepOpen = keepOpen
			_, _ = io.WriteString(client, "request")
			if strings.Contains(order, "notify") {
				_ = client.CloseWrite()
			}
			if strings.Contains(order, "fin") {
				p.fin()
			}
			p.wantState(state)
			_, _ = p.app.t.Write([]byte("answer"))
			got, _ := io.ReadAll(client)
			if p.app.ends != 1 || string(p.app.data) != "request" || keepOpen != (string(got) == "answer") {
				t.Errorf("%s, keep open %v: %+v; the client got %q", order, keepOpen, p.app, got)
			}
		}
	}
}

func TestForgedRecordClosesWithAnAlert(t *testing.T) {
	p, client := newRig(t).connect(clientConfig())
	p.hold = true
	_, _ = io.WriteString(client, "request")
	p.held[len(p.held)-1] ^= 1
	p.release()
	p.wantState("closed")
	if _, err := io.ReadAll(client); len(p.app.data) > 0 || err == nil || !strings.Contains(err.Error(), "bad record MAC") {
		t.Errorf("the handler got %q, the client the error %v", p.app.data, err)
	}
}

// rawSender sends the records of TLS 1.3 that crypto/tls never sends.
type rawSender struct {
	p      *peer
	secret []byte
	seq    uint64
}

func connectRaw(t *testing.T) *rawSender {
	var keys strings.Builder
	cfg := clientConfig()
	cfg.KeyLogWriter = &keys
	p, client := newRig(t).connect(cfg)
	if client.ConnectionState().CipherSuite != tls.TLS_AES_128_GCM_SHA256 {
		t.Skip("without AES instructions crypto/tls chooses ChaCha20, which the standard library does not export")
	}
	_, line, _ := strings.Cut(keys.String(), "CLIENT_TRAFFIC_SECRET_0")
	secret, _ := hex.DecodeString(strings.Fields(line)[1])
	return &rawSender{p: p, secret: secret}
}

// expand is HKDF-Expand-Label of RFC 8446, section 7.1.
func (s *rawSender) expand(label string, n int) []byte {
	info := append([]byte{0, byte(n), byte(6 + len(label))}, "tls13 "+label+"\x00"...)
	key, _ := hkdf.Expand(sha256.New, s.secret, string(info), n)
	return key
}

func (s *rawSender) send(contentType byte, content []byte) {
	block, _ := aes.NewCipher(s.expand("key", 16))
	aead, _ := cipher.NewGCM(block)
	nonce := s.expand("iv", 12)
	binary.BigEndian.PutUint64(nonce[4:], binary.BigEndian.Uint64(nonce[4:])^s.seq)
	s.seq++
	header := binary.BigEndian.AppendUint16([]byte{23, 3, 3}, uint16(len(content)+1+aead.Overhead()))
	_, _ = s.p.Write(aead.Seal(bytes.Clone(header), nonce, append(content, contentType), header))
}

// updateKey also asks the server to update its own.
func (s *rawSender) updateKey() {
	s.send(typeHandshake, []byte{24, 0, 0, 1, 1})
	s.secret, s.seq = s.expand("traffic upd", sha256.Size), 0
}

// R948, TLS-1
func TestAnswersToKeyUpdatesDoNotPileUp(t *testing.T) {
	for reads, state := range map[bool]string{true: "open", false: "reset"} {
		s := connectRaw(t)
		if !reads {
			s.p.socket.Stall()
		}
		for range 2000 {
			s.updateKey()
			s.send(23, []byte("x"))
		}
		if s.p.wantState(state); reads && len(s.p.app.data) != 2000 {
			t.Errorf("%d bytes between the updates arrived", len(s.p.app.data))
		}
	}
}

// R948
func TestEndlessHandshakeMessageIsRefused(t *testing.T) {
	s := connectRaw(t)
	s.send(typeHandshake, append([]byte{11, 3, 0, 0}, pattern(16_000)...)) // a Certificate of 192 KiB
	s.p.wantState("open")
	s.send(typeHandshake, pattern(16_000))
	s.p.wantState("closed")
}

func FuzzCutRecord(f *testing.F) {
	f.Add([]byte{23, 3, 3, 0, 1, 7, 23, 3, 3, 0, 0, 21}, uint8(3))
	f.Add([]byte{22, 3, 1, 0x48, 1}, uint8(1))
	f.Fuzz(func(t *testing.T, input []byte, piece uint8) {
		split := func(step int) (records [][]byte, failed bool) {
			var held []byte
			for rest := input; len(rest) > 0; rest = rest[min(step, len(rest)):] {
				held = append(held, rest[:min(step, len(rest))]...)
				for {
					record, after, err := cutRecord(held)
					if !bytes.Equal(append(bytes.Clone(record), after...), held) || len(record) > headerBytes+recordBytes {
						t.Fatalf("%x is cut into %x and %x", held, record, after)
					}
					if err != nil {
						return records, true
					}
					if held = after; record == nil {
						break
					}
					records = append(records, record)
				}
			}
			return records, false
		}
		whole, failed := split(len(input))
		parts, alsoFailed := split(int(piece) + 1)
		if failed != alsoFailed || len(whole) != len(parts) || !bytes.Equal(bytes.Join(whole, nil), bytes.Join(parts, nil)) {
			t.Errorf("whole: %x, %v; in pieces: %x, %v", whole, failed, parts, alsoFailed)
		}
	})
}

// FuzzInput sends anything before and after a handshake.
func FuzzInput(f *testing.F) {
	f.Add(hello(f), uint8(100))
	f.Add([]byte("GET / HTTP/1.1\r\n\r\n"), uint8(0))
	f.Add([]byte{21, 3, 3, 0, 2, 1, 0}, uint8(1))
	f.Fuzz(func(t *testing.T, input []byte, piece uint8) {
		r := newRig(t)
		established, _ := r.connect(clientConfig())
		for _, p := range []*peer{r.accept(), established} {
			p.piece = int(piece)
			_, _ = p.Write(input)
			r.settle()
			if p.fin(); len(p.app.data) > 0 {
				t.Errorf("the handler got %q", p.app.data)
			}
		}
		if r.settle(); r.loop.Panics() > 0 || r.layer.Stats().Open > 0 || r.layer.workers[0].chargedBytes != 0 {
			t.Errorf("%d panics, %+v, %d bytes charged", r.loop.Panics(), r.layer.Stats(), r.layer.workers[0].chargedBytes)
		}
	})
}
