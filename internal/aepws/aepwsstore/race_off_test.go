//go:build !race

package aepwsstore

const raceEnabled = false
