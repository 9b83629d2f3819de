package entry

import (
	"encoding/binary"
	"hash/maphash"

	"github.com/sluice-relay/sluice/codec/aep"
	"github.com/sluice-relay/sluice/engine/session"
)

// keySeeds are random, so that clients cannot construct colliding dedupe keys.
var keySeeds = [4]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed(), maphash.MakeSeed(), maphash.MakeSeed()}

// DedupeKey hashes the pair (source, id) (R161). Each part has seeds of its own,
// so two different pairs have the same key only by chance.
func DedupeKey(ev *aep.Event) session.Key { return DedupeKeyOf(ev.Source(), ev.ID()) }

func DedupeKeyOf(source, id string) (k session.Key) {
	binary.LittleEndian.PutUint64(k[:8], maphash.String(keySeeds[0], source)^maphash.String(keySeeds[1], id))
	binary.LittleEndian.PutUint64(k[8:], maphash.String(keySeeds[2], source)^maphash.String(keySeeds[3], id))
	return k
}
