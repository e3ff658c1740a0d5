package health

// Stall describes the stalled work that the named [Source] has found on any one node, or returns "" if there is
// none.
func (m *Monitor) Stall(source string) string {
	var text string
	if own := m.own.Load(); own != nil {
		text = own.Stalls[source]
	}

	for _, r := range m.heard.Current() {
		text = max(text, r.Stalls[source]) // max makes every node pick the same report
	}

	return text
}
