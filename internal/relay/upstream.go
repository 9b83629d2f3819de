package relay

import (
	"errors"

	"github.com/sluice-relay/sluice/internal/admin"
	"github.com/sluice-relay/sluice/internal/firehose/firehoseserver"
	"github.com/sluice-relay/sluice/internal/firehose/upstream"
)

// upstreamRoutes implements firehoseserver.Upstream, translating the manager's errors
// for the client (F70).
type upstreamRoutes struct{ m *upstream.Manager }

// RepoStatus implements firehoseserver.Upstream.
func (u upstreamRoutes) RepoStatus(did string) (firehoseserver.RepoStatus, bool, error) {
	s, known, err := u.m.RepoStatus(did)
	return firehoseserver.RepoStatus{DID: s.DID, Active: s.Active, Status: s.Status, Rev: s.Rev}, known, requestError(err)
}

// Account implements firehoseserver.Upstream.
func (u upstreamRoutes) Account(did, action string) error {
	return requestError(u.m.Account(did, action))
}

// Host implements firehoseserver.Upstream.
func (u upstreamRoutes) Host(hostname, action string) error {
	return requestError(u.m.Host(hostname, action))
}

// faults maps errors caused by the client to their names in responses.
var faults = []struct {
	err  error
	name string
}{
	{upstream.ErrBadHostname, "InvalidRequest"},
	{upstream.ErrBadDID, "InvalidRequest"},
	{upstream.ErrBadAction, "InvalidRequest"},
	{upstream.ErrTooManyHosts, "InvalidRequest"},
	{upstream.ErrUnknownHost, "HostNotFound"},
	{upstream.ErrUnknownAccount, "RepoNotFound"},
	{upstream.ErrBanned, "HostBanned"},
}

// requestError converts an error caused by the client to a
// firehoseserver.RequestError.
func requestError(err error) error {
	if errors.Is(err, upstream.ErrState) {
		return firehoseserver.ErrPhase
	}
	for _, f := range faults {
		if errors.Is(err, f.err) {
			return &firehoseserver.RequestError{Name: f.name, Message: err.Error()}
		}
	}
	return err
}

// upstreamStats adds the numbers of all hosts.
func upstreamStats(s *admin.FirehoseStats, m *upstream.Manager) {
	st := m.Stats()
	s.PublishFailures, s.StateWrites, s.StateFailures = st.PublishFailures, st.Writes, st.WriteFailures
	s.Dropped, s.Mismatches, s.Failures = map[string]int64{}, map[string]int64{}, map[string]int64{}
	for i := range st.Hosts {
		h := &st.Hosts[i]
		s.Frames += h.Frames
		s.Sequenced += h.Published
		for _, sum := range []struct{ to, from map[string]int64 }{
			{s.Dropped, h.Dropped}, {s.Mismatches, h.Mismatches}, {s.Failures, h.Failures},
		} {
			for reason, n := range sum.from {
				sum.to[reason] += n
			}
		}
		s.Hosts = append(s.Hosts, admin.FirehoseHost{Name: h.Hostname, Connected: h.Connected, LastSeq: h.LastSeq})
	}
}
