package breakdown

import (
	"fmt"
	"testing"
	"time"

	"github.com/sluice-relay/sluice/internal/aep/usage"
)

// A buffer that doubles has up to half of its room left. Covers R4480.
func TestAReportGetsItsRoomAtOnce(t *testing.T) {
	now := time.Now()
	for _, format := range []string{"json", "table"} {
		for rows := 2000; rows < 4000; rows += 500 {
			q, err := ParseQuery(func(name string) string { return map[string]string{"format": format}[name] }, now)
			if err != nil {
				t.Fatal(err)
			}
			b := NewBuilder(q, func() {})
			for i := range rows {
				names := usage.Names{usage.Project: fmt.Sprintf("prøject-%0100d", i)}
				b.Add("f", usage.Total{Day: usage.DayOf(now.UnixMilli()), Names: names, Amounts: usage.Amounts{Input: 1}})
			}
			var announced int
			b.MakeRoom = func(bytes int64) bool {
				announced = int(bytes)
				return true
			}
			text := b.Text(now, "")
			if cap(text) > len(text)*21/20 || announced < len(text)*19/20 {
				t.Errorf("%d rows as %s: %d bytes in a buffer of %d, announced as %d", rows, format, len(text), cap(text), announced)
			}
		}
	}
}
