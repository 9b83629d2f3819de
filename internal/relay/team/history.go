package team

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/sluice-relay/sluice/internal/lib/units"
	"github.com/sluice-relay/sluice/internal/relay/config"
	"github.com/sluice-relay/sluice/internal/surface/settings"
)

const (
	envHistory    = "SLUICE_HISTORY"
	envHistoryAge = "SLUICE_HISTORY_AGE"

	// DefaultHistorySize is what a team's relay keeps unless it is told otherwise.
	DefaultHistorySize = "1GiB"
	// DefaultHistoryAge is the relay's own default, which team.env does not repeat.
	DefaultHistoryAge = "7d"
)

// History holds the limits of the history that the operator asks for (R1654). They
// have passed [CheckHistorySize] and [CheckHistoryAge]. "" selects the default.
type History struct{ Size, Age string }

// CheckHistorySize refuses a SLUICE_HISTORY that the relay would refuse.
func CheckHistorySize(size string) error { return checkLimit(envHistory, size) }

// CheckHistoryAge refuses a SLUICE_HISTORY_AGE that the relay would refuse, and one
// of less than an hour, whose "m" was probably meant as months.
func CheckHistoryAge(age string) error {
	if d, err := units.ParseDuration(age, 0); err == nil && d < time.Hour {
		return fmt.Errorf("%s is less than 1h; m means minutes, so write months in days, such as 180d for six", age)
	}
	return checkLimit(envHistoryAge, age)
}

func checkLimit(name, value string) error {
	if value != strings.TrimSpace(value) || value == "" {
		return errors.New("must not be empty, or begin or end with white space")
	}
	_, err := config.FromMap(environment(map[string]string{envHistory: DefaultHistorySize}, map[string]string{name: value}))
	if wrong, ok := errors.AsType[*settings.VariableError](err); ok {
		return wrong.Err
	}
	return err
}

// text returns the lines of team.env, without the last newline.
func (h History) text() string {
	text := envHistory + "=" + cmp.Or(h.Size, DefaultHistorySize)
	if h.Age != "" {
		text += "\n" + envHistoryAge + "=" + h.Age
	}
	return text
}

// sets reports whether the operator has asked for a value of the variable.
func (h History) sets(name string) bool {
	return (name == envHistory && h.Size != "") || (name == envHistoryAge && h.Age != "")
}

// sameLimit reports whether two valid values spell the same limit of the history.
func sameLimit(name, a, b string) bool {
	switch name {
	case envHistory:
		x, _ := units.ParseSize(a) // 0 if it is not set
		y, _ := units.ParseSize(b)
		return x == y
	case envHistoryAge:
		x, _ := units.ParseDuration(cmp.Or(a, DefaultHistoryAge), time.Second)
		y, _ := units.ParseDuration(cmp.Or(b, DefaultHistoryAge), time.Second)
		return x == y
	}
	return false
}
