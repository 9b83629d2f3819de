package testrelay

import (
	"cmp"
	"flag"
	"math/rand/v2"
	"testing"
	"time"
)

// Seeds gives tests random seeds, or the one that a flag names.
type Seeds struct {
	flag  string
	value *uint64
}

// SeedFlag defines that flag. Call it during package initialisation.
func SeedFlag(name string) Seeds {
	return Seeds{name, flag.Uint64(name, 0, "random seed, 0 for a new one")}
}

// Fixed reports whether the flag names a seed.
func (s Seeds) Fixed() bool { return *s.value != 0 }

// Seed returns a seed and logs how to repeat it.
func (s Seeds) Seed(tb testing.TB) uint64 {
	seed := cmp.Or(*s.value, uint64(time.Now().UnixNano()))
	tb.Logf("seed %d, repeat with -%s", seed, s.flag)
	return seed
}

// Rand returns a generator seeded by Seed.
func (s Seeds) Rand(tb testing.TB) *rand.Rand { return rand.New(rand.NewPCG(s.Seed(tb), 1)) }
