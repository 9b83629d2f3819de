package syncserver

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"strconv"

	"github.com/sluice-relay/sluice/codec/http1"
	"github.com/sluice-relay/sluice/codec/syncwire"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/sync/syncstore"
)

// maxReportedRoom hides what other owners store, until the relay is nearly full.
const maxReportedRoom = 64 << 20

// withHash validates the hash in a chunk's path and reads the owner, or answers
// 400 (S45).
func (s *Surface) withHash(rq *request) bool {
	if !syncwire.ValidHash(rq.tail) {
		s.refuse(rq.x, syncwire.BadHash, "the hash must be 43 characters of canonical base64url")
		return false
	}
	return s.withOwner(rq)
}

// blobFields are the header fields of a chunk (S45).
func blobFields(hash string) []http1.Field {
	return []http1.Field{
		originField, exposeField,
		{Name: "Content-Type", Value: "application/octet-stream"},
		{Name: "ETag", Value: `"` + hash + `"`},
		{Name: "Cache-Control", Value: "private, max-age=31536000, immutable"},
	}
}

// getBlob implements GET and HEAD of a chunk.
func (s *Surface) getBlob(rq *request) {
	if !s.withHash(rq) {
		return
	}
	auth := rq.auth
	hash := rq.tail
	isHead := string(rq.head.Method) == "HEAD"
	if isHead || matches(rq.head.Values("If-None-Match"), hash) {
		s.job(rq.x, func() func(*serve.Exchange) {
			n, err := s.store.BlobSize(auth, hash)
			if isHead && errors.Is(err, syncstore.ErrUnknownBlob) {
				return s.answerAbsent(auth)
			}
			return func(x *serve.Exchange) { s.answerSize(x, isHead, hash, n, err) }
		})
		return
	}
	s.job(rq.x, func() func(*serve.Exchange) {
		body, err := s.store.Blob(auth, hash)
		return func(x *serve.Exchange) {
			if err != nil {
				s.fail(x, err)
				return
			}
			s.lend(x, &http1.Response{Status: 200, Fields: blobFields(hash), Body: body, KeepAlive: true})
		}
	})
}

// answerAbsent prepares the 404 of a HEAD, off the loop. An upload usually follows, so it
// reports the room (R4436).
func (s *Surface) answerAbsent(auth syncstore.Auth) func(*serve.Exchange) {
	room, err := s.store.Room(auth)
	if err != nil {
		return func(x *serve.Exchange) { s.fail(x, err) }
	}
	field := http1.Field{Name: syncwire.RoomHeader, Value: strconv.FormatInt(min(room, maxReportedRoom), 10)}
	return func(x *serve.Exchange) { s.refusedWith(x, syncwire.UnknownBlob, with(jsonFields, field), noSuchChunk) }
}

// answerSize answers HEAD, and a GET whose client has the chunk already.
func (s *Surface) answerSize(x *serve.Exchange, isHead bool, hash string, n int64, err error) {
	switch {
	case err != nil:
		s.fail(x, err)
	case !isHead:
		x.Respond(&http1.Response{Status: 304, Fields: blobFields(hash), KeepAlive: true})
	default:
		x.Respond(&http1.Response{
			Status: 200, Fields: blobFields(hash), Body: s.blankBody(n), KeepAlive: true,
		})
	}
}

// blankBody returns n bytes for a response that uses only their length.
func (s *Surface) blankBody(n int64) []byte {
	if n > int64(len(s.blank)) { // stored under a higher limit
		return make([]byte, n)
	}
	return s.blank[:n]
}

// matches reports whether an entity tag matches the chunk. The comparison is
// weak, and * matches anything (RFC 9110 section 13.1.2).
func matches(values [][]byte, hash string) bool {
	for _, v := range values {
		for len(v) > 0 {
			var tag []byte
			tag, v, _ = bytes.Cut(v, []byte(","))
			tag = bytes.TrimPrefix(bytes.TrimSpace(tag), []byte("W/"))
			isQuoted := len(tag) == len(hash)+2 && tag[0] == '"' && tag[len(tag)-1] == '"'
			if string(tag) == "*" || (isQuoted && string(tag[1:len(tag)-1]) == hash) {
				return true
			}
		}
	}
	return false
}

// upload is the body of a chunk's PUT (S45). While it arrives, the store checks
// the client and whether the chunk exists; that result takes precedence over
// errors in the body. It implements serve.Body. Owned by the loop.
type upload struct {
	bodyState
	auth     syncstore.Auth
	hash     string
	tooLarge bool
	coded    bool // it has a Content-Encoding
	body     []byte

	admitted bool // the client is authorized and the chunk is new
	ended    bool // the whole body has arrived
	storing  bool // a job or the store has the body
}

// putBlob handles the request head of a chunk's PUT.
func (s *Surface) putBlob(rq *request) {
	if !s.withHash(rq) {
		return
	}
	if err := s.uploads.Check(rq.x.ClientAddr(), rq.x.Now()); err != nil {
		s.fail(rq.x, err)
		return
	}
	rq.auth.Registrar = s.registrar(rq)
	b := &upload{
		auth: rq.auth, hash: rq.tail,
		tooLarge: rq.head.ContentLength > s.cfg.MaxBlobBytes, coded: isEncoded(rq.head),
	}
	b.begin(s, rq.x)
	rq.x.AwaitBody(b) // a client that expects 100 Continue need not send a duplicate
	auth, hash := b.auth, b.hash
	s.job(rq.x, func() func(*serve.Exchange) {
		duplicate, err := s.store.AdmitBlob(auth, hash)
		return func(*serve.Exchange) { b.onAdmit(duplicate, err) }
	})
}

// isEncoded reports whether the Content-Encoding is other than identity.
func isEncoded(h *http1.Head) bool {
	for _, v := range h.Values("Content-Encoding") {
		if !bytes.EqualFold(v, []byte("identity")) {
			return true
		}
	}
	return false
}

// onAdmit goes through the checks in the order of S16.
func (b *upload) onAdmit(duplicate bool, err error) {
	switch s := b.s; {
	case err != nil:
		b.drop()
		s.fail(b.x, err)
	case s.cfg.WritesDisabled:
		b.drop()
		s.refuseDisabled(b.x)
	case duplicate:
		b.drop()
		respond(b.x, syncwire.AppendBlobStored(nil, false))
	default:
		b.admitted = true
		b.advance()
	}
}

// advance refuses or verifies an admitted body once enough of it has arrived.
func (b *upload) advance() {
	switch {
	case !b.admitted || b.storing:
	case b.tooLarge:
		b.drop()
		b.s.refuse(b.x, syncwire.BlobTooLarge, fmt.Sprintf("the chunk is larger than %d bytes (MAX_BLOB_BYTES)", b.s.cfg.MaxBlobBytes))
	case b.coded:
		b.drop()
		b.s.refuse(b.x, syncwire.BadRequest, "chunks must be sent without Content-Encoding")
	case b.ended:
		b.verify()
	default:
		b.x.Continue()
	}
}

// Data implements serve.Body.
func (b *upload) Data(_ *serve.Exchange, p []byte) {
	b.got += int64(len(p))
	switch {
	case b.tooLarge || b.coded:
		return // the duplicate check answers first
	case b.got > b.s.cfg.MaxBlobBytes:
		b.tooLarge = true
		b.drop()
		b.advance()
	case !b.take(int64(len(p))):
		b.drop()
		b.s.noMemory(b.x)
	default:
		b.body = append(b.body, p...)
	}
}

// End implements serve.Body.
func (b *upload) End(*serve.Exchange) {
	b.ended = true
	b.advance()
}

// verify compares the hash off the loop, and then stores the chunk.
func (b *upload) verify() {
	// Only complete uploads count. A device cancels its other uploads when one
	// is refused, and would otherwise spend its quota without storing anything.
	if err := b.s.uploads.Take(b.x.ClientAddr(), b.x.Now()); err != nil {
		b.drop()
		b.s.fail(b.x, err)
		return
	}
	b.storing = true
	s := b.s
	auth := b.auth
	hash := b.hash
	body := b.body
	l := b.w.Loop()
	s.job(b.x, func() func(*serve.Exchange) {
		if syncwire.HashString(sha256.Sum256(body)) != hash {
			return func(x *serve.Exchange) {
				s.refuse(x, syncwire.HashMismatch, "the body's SHA-256 does not match the hash in the path")
			}
		}
		s.store.PutBlobAsync(auth, hash, body, func(stored bool, err error) {
			l.PostOrLater(func() { s.answerWrite(b.x, syncwire.AppendBlobStored(nil, stored), err) })
		})
		return func(*serve.Exchange) {}
	})
}

// answerWrite answers with body or err, if the client is still there. Loop only.
func (s *Surface) answerWrite(x *serve.Exchange, body []byte, err error) {
	switch {
	case !x.Alive():
	case err != nil:
		s.fail(x, err)
	default:
		respond(x, body)
	}
}

// drop releases the body's memory.
func (b *upload) drop() {
	b.body = nil
	b.give(b.taken)
}

// Done implements serve.Body. The store keeps its own reference to the body.
func (b *upload) Done() {
	b.drop()
}
