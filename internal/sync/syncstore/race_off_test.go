//go:build !race

package syncstore

const raceEnabled = false
