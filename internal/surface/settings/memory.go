package settings

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/sluice-relay/sluice/internal/lib/units"
)

// Lower sets a size, which is declared already and has the value now, to most if that
// is less. It leaves a value from the environment or a flag, but not a preset's.
func (s *Set) Lower(env string, now, most int64) {
	if now <= most || s.Explicit(env) {
		return
	}
	s.read(env, strconv.FormatInt(most, 10), s.find(env).value)
	s.FromPreset = slices.DeleteFunc(s.FromPreset, func(name string) bool { return name == env })
	s.Lowered = append(s.Lowered, env+" to "+units.FormatSize(most))
}

// WarnOfMemory warns that a size, which is declared already, cannot fit the memory limit.
func (s *Set) WarnOfMemory(env string, advised int64) {
	value := s.Value(env)
	if n, err := strconv.ParseInt(value, 10, 64); err == nil {
		value = units.FormatSize(n)
	}
	s.Warn(fmt.Sprintf("%s=%s cannot fit the memory limit of %s: set it to at most %s, or raise the limit",
		env, value, units.FormatSize(s.Memory.Limit), units.FormatSize(advised)))
}
