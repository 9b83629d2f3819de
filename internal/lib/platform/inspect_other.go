//go:build !linux && !darwin && !windows

package platform

import "errors"

func processNamespace() string { return "" }

// InspectProcess is not supported here.
func InspectProcess(int) (Process, error) { return Process{}, errors.ErrUnsupported }

// ProcessArgs returns nil here.
func ProcessArgs(int) []string { return nil }
