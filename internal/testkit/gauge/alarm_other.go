//go:build !linux

package gauge

import "time"

// alarm wakes one goroutine after about the time that it asked for.
type alarm struct{}

func newAlarm() alarm { return alarm{} }

func (alarm) sleep(d time.Duration) { time.Sleep(d) }

func (alarm) close() {}
