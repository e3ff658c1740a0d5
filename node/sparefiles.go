package node

import "os"

// spareFileCount is enough file descriptors to write a checkpoint and to connect to a few peers for a drain.
const spareFileCount = 16

// spareFiles holds file descriptors for a node's shutdown, in case the program has used up all others.
type spareFiles struct{ files []*os.File }

// reserve opens up to spareFileCount descriptors, and stops at the first error.
func (s *spareFiles) reserve() {
	for range spareFileCount {
		file, err := os.Open(os.DevNull)
		if err != nil {
			return
		}

		s.files = append(s.files, file)
	}
}

func (s *spareFiles) release() {
	for _, file := range s.files {
		_ = file.Close()
	}

	s.files = nil
}
