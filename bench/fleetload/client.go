package fleetload

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/gob"
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"runtime/pprof"
	"strconv"
	"time"

	"github.com/sluice-relay/sluice/bench/load"
)

// connectTimeout allows for that many TLS handshakes on a busy machine.
func connectTimeout(connections int) time.Duration {
	return 30*time.Second + time.Duration(connections)*3*time.Millisecond
}

// deflateOffer is the header that Chromium sends.
const deflateOffer = "Sec-WebSocket-Extensions: permessage-deflate; client_max_window_bits\r\n"

// share tells a client process which connections it holds: every Of-th, from Index.
type share struct {
	Server     string
	Form       Form
	Addr, Cert string
	Shape      Shape
	SigningKey []byte // if each consumer has a signed token
	Index, Of  int

	Uncompressed bool // no consumer offers compression
}

// order tells the client processes to play one step.
type order struct {
	First, Events int
	Rate          float64
	AskEvery      int // as in offer
	Start         time.Time
	Settle        time.Duration
	Drain         time.Duration
	Bound         time.Duration // as in load.Script
	Profile       string        // file for a CPU profile of the first process, "" for none
}

// Client is a client process. It reads its share from in and connects, and then
// plays each order until in ends. It answers the share and each order with a tally.
func Client(ctx context.Context, in io.Reader, out io.Writer) error {
	orders, answers := gob.NewDecoder(in), gob.NewEncoder(out)
	var s share
	if err := orders.Decode(&s); err != nil {
		return err
	}
	e, err := newEvents(s.Shape)
	if err != nil {
		return err
	}
	crowd, err := s.connect(ctx)
	if err != nil {
		return err
	}
	defer crowd.Close()
	runtime.GC() // now, rather than during a step
	for tally := load.NewTally(); ; {
		var o order
		if err := answers.Encode(tally); err != nil {
			return err
		}
		if err := orders.Decode(&o); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if tally, err = s.play(ctx, crowd, e, o); err != nil {
			return err
		}
	}
}

func (s share) connect(ctx context.Context) (*load.Crowd, error) {
	o := load.Options{Addr: s.Addr, Timeout: connectTimeout(s.Shape.connections()), Subnet: byte(s.Index)}
	if s.Cert != "" {
		config, err := trusting(s.Cert)
		if err != nil {
			return nil, err
		}
		o.TLS = config
	}
	members, err := s.members()
	if err != nil {
		return nil, err
	}
	return load.NewCrowd(ctx, o, s.Shape.Agents, members)
}

// members returns the process's connections.
func (s share) members() (members []load.Member, err error) {
	var app issuer
	if s.SigningKey != nil {
		if err := app.useKey(s.SigningKey); err != nil {
			return nil, err
		}
	}
	for i := s.Index; i < s.Shape.connections(); i += s.Of {
		r := s.Shape.role(i)
		if s.SigningKey == nil || r.part == publishes {
			members = append(members, s.member(r))
			continue
		}
		token, err := app.signIn(name('t', r.team), name('u', i), "observe", r.filter())
		if err != nil {
			return nil, err
		}
		members = append(members, s.memberWith(r, token))
	}
	return members, nil
}

// likeRealClients reports whether consumers offer compression and agents ping.
func (s share) likeRealClients() bool { return s.Form == Deployed }

// member returns a connection with its team's token, if the form has any.
func (s share) member(r role) load.Member {
	if s.Form.isDeployed() {
		return s.memberWith(r, tokenOf(name('t', r.team)))
	}
	return s.memberWith(r, "")
}

// memberWith returns a connection with its handshake.
func (s share) memberWith(r role, token string) load.Member {
	m := s.Shape.member(r, s.Form.isDeployed())
	s.Form.contestant(s.Server).dialect.greet(&m, r, token)
	mayCompress := s.likeRealClients() && !s.Uncompressed
	if mayCompress && m.Kind == load.WebSocket && r.deflate != load.NoDeflate {
		m.Request = append(bytes.TrimSuffix(m.Request, []byte("\r\n")), deflateOffer+"\r\n"...)
		m.Deflate = r.deflate
		if m.Packed { // a count of messages says nothing about their events
			m.Deflate = load.CheckDeflated
		}
	}
	return m
}

// trusting returns a client's configuration for the certificate in a file.
// Handshakes are not measured, so they use the cheapest key exchange.
func trusting(certFile string) (*tls.Config, error) {
	cert, err := os.ReadFile(certFile)
	if err != nil {
		return nil, err
	}
	config := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1", CurvePreferences: []tls.CurveID{tls.X25519}}
	config.RootCAs.AppendCertsFromPEM(cert)
	return config, nil
}

func (s share) play(ctx context.Context, crowd *load.Crowd, e *events, o order) (_ *load.Tally, err error) {
	script := load.Script{First: o.First, Events: make([]load.Cue, o.Events), Rate: o.Rate, Start: o.Start, Settle: o.Settle, Drain: o.Drain}
	script.Bound = o.Bound
	script.Gather = o.AskEvery != 0 // an overload of the server may be one of the client too
	e.askEvery = o.AskEvery
	for i := range script.Events {
		script.Events[i], _, _ = e.draw(o.First + i)
	}
	var text, message []byte
	d := s.Form.contestant(s.Server).dialect
	k, keeps := d.(keeper)
	frame := load.AppendMessage[[]byte]
	if keeps {
		frame = k.frame
	}
	script.Encode = func(dst []byte, number int) []byte {
		cue, pattern, random := e.draw(number)
		agent := int(cue.Source)
		text = e.appendText(text[:0], number, agent, pattern, random)
		message = d.wrap(message[:0], text, role{agent: agent, team: agent / s.Shape.teamSize()}, cue.Category == categoryQuestion)
		return frame(dst, message)
	}
	switch {
	case !s.likeRealClients():
	case keeps:
		script.Pong = []byte(k.ack())
		script.Ping = func(dst []byte, _ int32) []byte { return dst }
	default:
		script.Pong = []byte(`"pong"`)
		script.Ping = func(dst []byte, agent int32) []byte {
			text = strconv.AppendInt(append(text[:0], `{"type":"ping","t":`...), e.seq[agent], 10)
			return load.AppendMessage(dst, append(text, '}'))
		}
	}
	if o.Profile != "" && s.Index == 0 {
		_ = os.MkdirAll(filepath.Dir(o.Profile), 0o755) // Create reports a failure
		f, createErr := os.Create(o.Profile)
		if createErr != nil {
			return nil, createErr
		}
		defer func() { err = errors.Join(err, f.Close()) }()
		if err := pprof.StartCPUProfile(f); err != nil {
			return nil, err
		}
		defer pprof.StopCPUProfile()
	}
	return crowd.Play(ctx, script)
}
