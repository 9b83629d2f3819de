//go:build !linux

package platform

import (
	"context"
	"time"
)

// RunKernelTimer returns at once: only Linux has a timerfd.
func RunKernelTimer(context.Context, time.Duration, time.Duration, func()) {}
