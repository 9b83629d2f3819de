package syncserver

import (
	"github.com/sluice-relay/sluice/codec/syncwire"
	"github.com/sluice-relay/sluice/engine/serve"
	"github.com/sluice-relay/sluice/internal/sync/syncstore"
)

// deleteBlobs implements POST /v1/blobs/delete (S53). Like a stream compaction,
// it works when the quota is full or writes are disabled.
func (s *Surface) deleteBlobs(rq *request) {
	auth := rq.auth
	s.readSmall(rq.x, syncwire.MaxDeleteBytes, "fixed limit", func(x *serve.Exchange, body []byte) {
		owner, hashes, err := syncwire.DecodeDeleteBlobs(body)
		auth.Owner = owner
		l := x.Loop()
		if err != nil {
			s.refuseBody(x, auth, err)
			return
		}
		s.store.DeleteBlobsAsync(auth, hashes, func(f syncstore.Freed, err error) {
			l.PostOrLater(func() { s.answerWrite(x, syncwire.AppendBlobsDeleted(nil, f.Blobs, f.Bytes), err) })
		})
	})
}
