// Package distance measures how much latency between real nodes slows the operations that visit every process.
//
//	go test -tags e2e -run '^$' -bench . -benchtime 5x -timeout 1h ./test/process/distance
package distance
