package health

// Stall returns what one node reports for a source, or "" if none reports anything.
func (m *Monitor) Stall(source string) string {
	var text string
	if own := m.own.Load(); own != nil {
		text = own.Stalls[source]
	}

	for _, r := range m.heard.Current() {
		text = max(text, r.Stalls[source]) // the same choice on every node
	}

	return text
}
