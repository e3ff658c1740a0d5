package memlimit

// A favored function tolerates this multiple of the delay, which is beyond the variation of the readings.
const favorFactor = 3

// favor lets the function that falls behind fastest grow in a longer queue than its rivals. Functions that grow and are cut
// alike would never show which of them causes the queue. If the favored one waits, it outgrows the others. If it computes, it
// is soon cut again.
func (r *regulator) favor() {
	var next *function

	for i := range r.functions {
		f := &r.functions[i]
		f.surge += float64(f.Held+f.Waiting-f.before) - f.surge*fraction(r.elapsed, learning)

		if f.Waiting == 0 || !r.hasRival(f) {
			r.disfavor(f)
		} else if next == nil || f.surge > next.surge {
			next = f
		}
	}

	if r.favored == nil && next != nil && r.delay <= next.tolerance() {
		r.favored = next
	}
}

// disfavor ends the favor of f, if it has it.
func (r *regulator) disfavor(f *function) {
	if r.favored == f {
		r.favored = nil
	}
}

// hasRival reports whether another function of the same priority was recently cut.
func (r *regulator) hasRival(f *function) bool {
	for i := range r.functions {
		if other := &r.functions[i]; other != f && other.cautious > 0 && other.Priority == f.Priority {
			return true
		}
	}

	return false
}

// spared reports whether the queue is one that the favored function may have caused, so that f is not tried for it.
func (r *regulator) spared(f *function) bool {
	favored := r.favored

	return favored != nil && favored.Priority == f.Priority && r.delay <= favored.tolerance()+(favorFactor-1)*favored.tolerated
}

// standsBack reports whether f must not grow, so that a longer queue can be attributed to the favored function.
func (r *regulator) standsBack(f *function) bool {
	return f.cautious > 0 && r.spared(f) && f.surge < r.favored.surge && !r.waits(f)
}
