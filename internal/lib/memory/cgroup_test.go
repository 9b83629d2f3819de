package memory

import (
	"os"
	"testing"
	"testing/fstest"

	"github.com/sluice-relay/sluice/internal/lib/cgroup"
)

// Covers R2790.
func TestTheLowestLimitOfTheGroupsCounts(t *testing.T) {
	type files = map[string]string
	f := func(list string, want int64, contents files) {
		t.Helper()
		tree := fstest.MapFS{}
		for path, text := range contents {
			tree[path] = &fstest.MapFile{Data: []byte(text + "\n")}
		}
		mount := t.TempDir()
		if err := os.CopyFS(mount, tree); err != nil {
			t.Fatal(err)
		}
		if got := limitIn(cgroup.Tree{Mount: mount, List: list}); got != want {
			t.Errorf("%q with %q: %d, want %d", list, contents, got, want)
		}
	}
	const v2 = "0::/slice/unit\n"
	f(v2, 0, files{"slice/unit/memory.high": "max", "slice/unit/memory.max": "max", "slice/other/memory.high": "100"})
	f(v2, 100, files{"slice/unit/memory.high": "100", "slice/unit/memory.max": "max"})
	f(v2, 100, files{"slice/unit/memory.high": "200", "slice/unit/memory.max": "100"})
	f(v2, 100, files{"slice/memory.high": "100", "slice/unit/memory.max": "200"})
	f(v2, 100, files{"memory.high": "100"})

	const v1, none = "5:cpu:/other\n4:blkio,memory:/docker/abc\n0::/\n", "9223372036854771712"
	f(v1, 0, files{"memory/memory.limit_in_bytes": none, "memory/other/memory.limit_in_bytes": "100"})
	f(v1, 100, files{"memory/memory.limit_in_bytes": none, "memory/docker/abc/memory.limit_in_bytes": "100"})
	f(v1, 100, files{"memory/memory.limit_in_bytes": "100"})
	f(v1, 100, files{"memory/memory.limit_in_bytes": none, "memory/memory.stat": "rss 7\nhierarchical_memory_limit 100"})
}
