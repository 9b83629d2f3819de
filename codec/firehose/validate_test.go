package firehose

import (
	"errors"
	"strings"
	"testing"
)

// F75: each fault has its severity, and the worst one is reported.
func TestValidate(t *testing.T) {
	f := func(kind Kind, m map[string]string, want Severity, field string, fault error) {
		t.Helper()
		var s Scanner
		var frame Frame
		if err := s.Scan(message(t, kind, m), &frame); err != nil {
			t.Fatal(err)
		}
		got, err := frame.Validate()
		checkFault(t, err, field, fault)
		if got != want {
			t.Errorf("%v: severity %d, want %d", err, got, want)
		}
		checkValidate(t, &frame)
	}
	op := func(action, path, cid string) string {
		return "a3" + text("cid") + cid + text("path") + text(path) + text("action") + text(action)
	}
	const path, null = "com.example.note/one", "f6"
	cid := link(dataCID)
	f(KindCommit, commitFields(t, "ops", "81"+op(ActionCreate, path, cid)), Valid, "", nil)
	for _, key := range []string{"ops", "time", "blobs", "since", "blocks", "commit", "rebase", "tooBig"} {
		f(KindCommit, commitFields(t, key, ""), Unusable, key, ErrMissing)
	}
	f(KindCommit, commitFields(t, "since", text(dataCID.String())), Unusable, "since", ErrTID)
	f(KindCommit, commitFields(t, "ops", "81a0"), Unusable, "ops[0].cid", ErrMissing)
	f(KindCommit, commitFields(t, "ops", "81"+op("move", path, cid)), Unusable, "ops[0].action", ErrAction)
	f(KindCommit, commitFields(t, "ops", "81"+op(ActionCreate, "", cid)), Unusable, "ops[0].path", ErrPath)
	f(KindCommit, commitFields(t, "ops", "81"+op(ActionCreate, path, null)), Invalid, "ops[0].cid", ErrCID)
	f(KindCommit, commitFields(t, "ops", "81"+op(ActionDelete, path, cid)), Invalid, "ops[0].cid", ErrDeleteCID)
	f(KindCommit, commitFields(t, "ops", "81"+op(ActionCreate, "a/b", cid)), Irregular, "ops[0].path", ErrNSID)
	three := "83" + op(ActionCreate, "a/b", cid) + op(ActionDelete, path, cid) + op("move", path, cid)
	f(KindCommit, commitFields(t, "ops", three), Unusable, "ops[2].action", ErrAction)
	f(KindSync, about("rev", text(rev)), Unusable, "blocks", ErrMissing)
	f(KindSync, about("rev", text(rev), "blocks", octets(make([]byte, MaxSyncBlockBytes+1))), Unusable, "blocks", ErrBlocksSize)
	f(KindIdentity, about("handle", text("a")), Unusable, "handle", ErrHandle)
	f(KindAccount, about("active", "f4", "status", text("")), Invalid, "status", ErrStatus)
	f(KindAccount, about("active", "f5", "status", text("deleted")), Invalid, "status", ErrStatusWith)
	for _, at := range []string{"2026-01-01T00:00:00", "2026-01-01T00:00:00.123456", "2026-01-01T00:00:00+0000", "0001-01-01T00:00:00Z"} {
		f(KindIdentity, about("time", text(at)), Invalid, "time", ErrDatetime)
	}
	for _, at := range []string{"", "2026-01-01", "2026-01-01 00:00:00Z", "2026-02-30T00:00:00Z", "2026-01-01T00:00:00-00:00"} {
		f(KindIdentity, about("time", text(at)), Unusable, "time", ErrDatetime)
	}
}

// checkValidate requires that Validate refuses exactly the numbered frames whose
// decoded body fails its Check.
func checkValidate(t *testing.T, f *Frame) {
	t.Helper()
	var want error
	switch f.kind {
	case KindCommit:
		body, err := f.DecodeCommit()
		want = errors.Join(err, body.Check())
	case KindSync:
		body, err := f.DecodeSync()
		want = errors.Join(err, body.Check())
	case KindIdentity:
		body, err := f.DecodeIdentity()
		want = errors.Join(err, body.Check())
	case KindAccount:
		body, err := f.DecodeAccount()
		want = errors.Join(err, body.Check())
	}
	if severity, err := f.Validate(); (severity >= Invalid) != (want != nil) {
		t.Fatalf("%x: severity %d (%v), but the body's check says %v", f.body, severity, err, want)
	}
}

// F75: the syntax of NSIDs and record keys.
func TestRecordPath(t *testing.T) {
	f := func(want error, paths ...string) {
		t.Helper()
		for _, path := range paths {
			if err := checkRecordPath([]byte(path)); !errors.Is(err, want) {
				t.Errorf("%q: %v, want %v", path, err, want)
			}
		}
	}
	label := strings.Repeat("a", 63)
	f(nil, "app.bsky.feed.post/3jzfcijpj2z2a", "a-0.8b.fooV2/self", "a.b.c/~1.2-3_:", "a.b.c/...",
		label+"."+label+"."+label+"/"+strings.Repeat("k", 512))
	f(ErrNSID, "/k", "a.b/k", "a.b./k", "a..b.c/k", "0a.b.c/k", "a.b.3/k", "a.b.c-d/k", "a.-b.c/k", "a-.b.c/k", "a.b_.c/k",
		"a.é.c/k", "a.b.c"+label+"/k", "a.b"+label+".c/k", strings.Repeat(label+".", 5)+"c/k")
	f(ErrRecordKey, "a.b.c", "a.b.c/", "a.b.c/.", "a.b.c/..", "a.b.c/k/l", "a.b.c/k l", "a.b.c/#k", "a.b.c/"+strings.Repeat("k", 513))
}
