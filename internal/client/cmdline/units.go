package cmdline

import (
	"strconv"
	"time"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/lib/units"
)

type (
	// DurationFlag is a cli.DurationFlag that also accepts days, as in 7d.
	DurationFlag = cli.FlagBase[time.Duration, cli.NoConfig, durationValue]
	// SizeFlag is a cli.IntFlag that also accepts sizes such as 1GiB.
	SizeFlag = cli.FlagBase[int, cli.NoConfig, sizeValue]
)

// durationValue implements cli.ValueCreator and cli.Value.
type durationValue struct{ to *time.Duration }

func (durationValue) Create(d time.Duration, to *time.Duration, _ cli.NoConfig) cli.Value {
	*to = d
	return durationValue{to}
}

func (durationValue) ToString(d time.Duration) string { return units.FormatDuration(d) }
func (v durationValue) String() string                { return v.ToString(*v.to) }
func (v durationValue) Get() any                      { return *v.to }

func (v durationValue) Set(text string) (err error) {
	*v.to, err = ParseDuration(text)
	return err
}

// ParseDuration reads a duration as a [DurationFlag] does.
func ParseDuration(text string) (time.Duration, error) {
	if d, err := time.ParseDuration(text); err == nil {
		return d, nil
	}
	return units.ParseDuration(text, 0)
}

// sizeValue implements cli.ValueCreator and cli.Value.
type sizeValue struct{ to *int }

func (sizeValue) Create(n int, to *int, _ cli.NoConfig) cli.Value {
	*to = n
	return sizeValue{to}
}

func (sizeValue) ToString(n int) string { return units.FormatSize(int64(n)) }
func (v sizeValue) String() string      { return v.ToString(*v.to) }
func (v sizeValue) Get() any            { return *v.to }

func (v sizeValue) Set(text string) error {
	n, err := strconv.ParseInt(text, 0, 64) // as cli.IntFlag, which accepts 0x100
	if err != nil {
		n, err = units.ParseSize(text)
	}
	*v.to = int(n)
	return err
}
