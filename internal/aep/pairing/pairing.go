package pairing

import (
	"strconv"
	"strings"

	"github.com/sluice-relay/sluice/codec/aep"
)

// Split returns ID and N for the name ID.N, and otherwise the name and 1. N is a number as
// the adapter writes it: from 2 to 4,294,967,295, without a sign or a leading zero.
func Split(session string) (id string, part uint32) {
	dot := strings.LastIndexByte(session, '.')
	number := session[dot+1:]
	if dot <= 0 || number == "" || number[0] < '1' || number[0] > '9' {
		return session, 1
	}
	n, err := strconv.ParseUint(number, 10, 32)
	if err != nil || n < 2 {
		return session, 1
	}
	return session[:dot], uint32(n)
}

// Part returns the name of an ID's part, counted from 1.
func Part(id string, part uint32) string {
	if part == 1 {
		return id
	}
	return id + "." + strconv.FormatUint(uint64(part), 10)
}

// OTelSession returns the name of the OpenTelemetry session that is paired with an ID.
func OTelSession(id string) string { return id + aep.ReportedSuffix }

// CutOTelSuffix returns ID for the name ID.otel, and reports whether the name has that suffix.
func CutOTelSuffix(session string) (id string, isOTelSession bool) {
	if !aep.OnlyReports(session) {
		return session, false
	}
	return strings.TrimSuffix(session, aep.ReportedSuffix), true
}

// Find pairs an adapter's session with an OpenTelemetry session. It returns the ID that they
// share, and which part of that ID the session is. hasOTelSession reports whether ID.otel exists.
//
// A tool's own ID may end in a number, so for job.2, Find tries job.2.otel before job.otel.
// ok is false if neither exists, or if session is itself an OpenTelemetry session.
func Find(session string, hasOTelSession func(id string) bool) (id string, part uint32, ok bool) {
	if aep.OnlyReports(session) {
		return "", 0, false
	}
	if hasOTelSession(session) {
		return session, 1, true
	}
	id, part = Split(session)
	return id, part, part > 1 && hasOTelSession(id)
}
