//go:build scenarios && !simulation

package sim_test

// breakDisks does nothing, because disk faults need the build tag simulation.
func (w *world) breakDisks() (mend func()) { return func() {} }
