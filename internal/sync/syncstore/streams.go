package syncstore

import (
	"database/sql"
	"errors"
	"slices"
	"time"
)

// deleteBatch limits the rows per statement, so that a slice can stop on time.
const deleteBatch = 100

// streamsRequest deletes whole streams (S40), in slices. Events pushed after
// its first slice are kept.
type streamsRequest struct {
	auth    Auth
	streams []string
	done    func(Reclaimed, error)

	at, ahead streamsState
}

type streamsState struct {
	started bool
	// until is the highest number to delete; index is the current stream.
	until int64
	index int
	Reclaimed
}

func newStreamsRequest(auth Auth, streams []string, done func(Reclaimed, error)) *streamsRequest {
	sorted := slices.Clone(streams)
	slices.Sort(sorted)
	return &streamsRequest{auth: auth, streams: slices.Compact(sorted), done: done}
}

// bytes returns an upper bound for the size of the ids.
func (r *streamsRequest) bytes() int64 { return int64(len(r.streams)) * 40 }

func (r *streamsRequest) apply(w *writer) (more bool, err error) {
	r.ahead = r.at
	s := &r.ahead
	if _, err := w.known(r.auth); err != nil {
		if s.started && errors.Is(err, ErrOwnerClosed) {
			return false, nil // the close has counted the rest and deletes it
		}
		return false, err
	}
	if !s.started {
		s.started, s.until = true, w.cur.last
	}
	began, rows := time.Now(), int64(0)
	for s.index < len(r.streams) {
		if rows >= sliceRows || time.Since(began) >= sliceTime {
			return true, nil
		}
		n, err := r.batch(w, s)
		if err != nil {
			return false, err
		}
		rows += n
		if n < deleteBatch {
			s.index++
		}
	}
	return false, nil
}

// batch deletes some events of the current stream and credits them. It checks
// in the same transaction whether the stream is now empty, so that a push
// between slices sees a stream count that matches the index.
func (r *streamsRequest) batch(w *writer, s *streamsState) (int64, error) {
	stream := r.streams[s.index]
	n, size, err := w.deleteRows(`DELETE FROM events WHERE seq IN (
		SELECT seq FROM events INDEXED BY events_stream
		WHERE owner_id = ? AND stream_id = ? AND seq <= ? LIMIT ?) RETURNING bytes`,
		r.auth.Owner, stream, s.until, deleteBatch)
	if err != nil || n == 0 {
		return n, err
	}
	left, err := w.db.Int(`SELECT EXISTS (SELECT 1 FROM events INDEXED BY events_stream
		WHERE owner_id = ? AND stream_id = ?)`, r.auth.Owner, stream)
	if err != nil {
		return 0, err
	}
	s.DeletedEvents += n
	s.ReclaimedBytes += size
	w.cur.total -= size
	return n, w.db.Exec(`UPDATE owners SET stored_bytes = stored_bytes - ?,
		event_count = event_count - ?, stream_count = stream_count - ? WHERE owner_id = ?`,
		size, n, 1-left, r.auth.Owner)
}

// deleteRows runs a DELETE that returns the bytes of each row.
func (w *writer) deleteRows(query string, args ...any) (n, size int64, err error) {
	err = w.db.Rows(query, args, func(rows *sql.Rows) error {
		var b int64
		err := rows.Scan(&b)
		n++
		size += b
		return err
	})
	w.pages += 3 * n
	return n, size, err
}

func (r *streamsRequest) committed(*writer) { r.at = r.ahead }

func (r *streamsRequest) answer(_ *writer, err error) {
	if err != nil {
		r.done(Reclaimed{}, err)
		return
	}
	r.done(r.at.Reclaimed, nil)
}
