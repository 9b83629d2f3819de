package aepcmd

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/history/historystore"
	"github.com/sluice-relay/sluice/internal/client"
)

const lostErasureAdvice = `A relay serves such a fleet's old data to whoever has its name now, unless the access file has the
time of the erasure as "erased" under [fleet.NAME]. To remove the data, erase the fleet again; that
also removes what a new customer has stored under the name.
`

// reportLostErasures names the fleets that a restore has brought back (R3928). before has the
// erasures of the replaced file, unless that was unreadable.
func (a *app) reportLostErasures(path string, before map[string]time.Time, unreadable error) {
	if errors.Is(unreadable, fs.ErrNotExist) { // a new machine, or a first restore
		return
	}
	after, err := historystore.ErasuresOf(path)
	if err = cmp.Or(unreadable, err); err != nil {
		fmt.Fprintf(a.Stderr, "sluice history restore: any fleet that was erased after the backup is back; cannot tell which: %s\n",
			client.Clean(err.Error()))
		return
	}
	lost := maps.Clone(before)
	maps.DeleteFunc(lost, func(fleet string, at time.Time) bool { return !after[fleet].Before(at) })
	for _, fleet := range slices.Sorted(maps.Keys(lost)) {
		fmt.Fprintf(a.Stderr, "sluice history restore: fleet %s was erased at %s, after the backup; what the backup has of it is back\n",
			client.Clean(fleet), lost[fleet].Format(time.RFC3339Nano))
	}
	if len(lost) > 0 {
		fmt.Fprint(a.Stderr, lostErasureAdvice)
	}
}
