package syncstore

import (
	"strconv"
	"testing"
)

// TestDeleteBlobs: S53 over several slices, with repeated and unknown hashes.
func TestDeleteBlobs(t *testing.T) {
	s := open(t)
	put := func(auth Auth, hash string) {
		t.Helper()
		if stored, err := s.PutBlob(auth, hash, []byte("abc")); !stored || err != nil {
			t.Fatal(stored, err)
		}
	}
	const n = deleteBatch + 2
	hashes := []string{"unknown", "0"}
	for i := range n {
		hashes = append(hashes, strconv.Itoa(i))
		put(alice, strconv.Itoa(i))
	}
	put(alice, "kept")
	put(bob, "0")
	got, err := wait(func(done func(Freed, error)) { s.DeleteBlobsAsync(alice, hashes, done) })
	if err != nil || got != (Freed{n, 3 * n}) {
		t.Fatal(got, err)
	}
	for _, auth := range []Auth{alice, bob} {
		if st := status(t, s, auth); st.Blobs != 1 || st.UsedBytes != 3 {
			t.Errorf("%s: %+v", auth.Owner, st)
		}
	}
	if st := s.Stats(); st.TotalBytes != 6 || st.DeletedBlobs != n || st.DeletedBlobBytes != 3*n {
		t.Errorf("%+v", st)
	}
	check(t, s)
}
