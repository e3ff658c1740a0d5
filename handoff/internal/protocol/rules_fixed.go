//go:build !explore && !simulation

package protocol

type switches struct{}

func newSwitches(rule) switches { return switches{} }

func (switches) holds(rule) bool { return true }
