package traffic_test

import (
	"io"
	"net/http"
	"runtime"
	"testing"
)

// onBothNodes measures a handler without and with passing. The figures include the client and both nodes.
func onBothNodes(b *testing.B, handler http.HandlerFunc, measure func(*testing.B, *pair)) {
	b.Helper()
	b.Run("local", func(b *testing.B) { measure(b, newPair(b, handler, nil)) })
	b.Run("passed", func(b *testing.B) { measure(b, newPair(b, handler, nil).passAll()) })
}

func BenchmarkRequest(b *testing.B) {
	onBothNodes(b, func(http.ResponseWriter, *http.Request) {}, func(b *testing.B, p *pair) {
		b.Helper()

		for b.Loop() {
			p.send(http.MethodGet, "/", "", nil)
		}
	})
}

func memoryInUse() float64 {
	var m runtime.MemStats

	runtime.GC()
	runtime.GC() // empties the pools
	runtime.ReadMemStats(&m)

	return float64(m.HeapAlloc + m.StackInuse)
}

func BenchmarkOpenSocket(b *testing.B) {
	onBothNodes(b, func(w http.ResponseWriter, _ *http.Request) {
		conn, input, _ := w.(http.Hijacker).Hijack()
		defer conn.Close()

		io.WriteString(conn, "HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: idle\r\n\r\n")
		input.ReadByte()
	}, func(b *testing.B, p *pair) {
		b.Helper()

		before := memoryInUse()

		for b.Loop() {
			resp := p.open(http.MethodGet, "/", "", http.Header{"Connection": {"Upgrade"}, "Upgrade": {"idle"}})
			b.Cleanup(func() { resp.Body.Close() })
		}

		b.ReportMetric((memoryInUse()-before)/float64(b.N)/1024, "KiB/socket")
	})
}
