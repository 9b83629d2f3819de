package aepwsstore

import "testing"

// Covers B65.
func TestFleetsKeepEqualEventsApart(t *testing.T) {
	l := fresh(t)
	for _, fleet := range []string{"", "a", "ab"} {
		for _, tenant := range []string{"", "a", "b", "\xff", "\xffa\xff"} {
			e := ev("same")
			e.Fleet, e.Tenant = fleet, tenant
			seq := add(t, l, e)
			if got, _, err := l.At(seq); err != nil || got.Fleet != fleet || got.Tenant != tenant {
				t.Errorf("%q %q was read as %q %q, %v", fleet, tenant, got.Fleet, got.Tenant, err)
			}
			if got, err := try(l, e); err != nil || got != (Result{Seq: seq, Duplicate: true}) {
				t.Errorf("%q %q again: %+v, %v", fleet, tenant, got, err)
			}
			done := make(chan error, 1)
			l.DeadLetter(DeadLetter{Fleet: fleet, Tenant: tenant, ID: "d", Text: e.Text}, func(err error) { done <- err })
			wantErr(t, "dead letter", <-done, nil)
			if got, err := l.DeadLetters(1); err != nil || got[0].Fleet != fleet || got[0].Tenant != tenant {
				t.Errorf("dead letter of %q %q: %+v, %v", fleet, tenant, got, err)
			}
		}
	}
	e := ev("bad")
	e.Fleet = "a" + fleetMark
	_, err := try(l, e)
	wantErr(t, "an ambiguous fleet", err, ErrInvalid)
}

// Files written before fleets existed have the bare tenant in the column.
func TestDefaultFleetStoresTheBareTenant(t *testing.T) {
	for _, tenant := range []string{"", "acme", "ÿblueÿ", "\x00"} {
		if got := string(tenantColumn("", tenant)); got != tenant {
			t.Errorf("%q is stored as %q", tenant, got)
		}
	}
}
