package section_test

import (
	"fmt"

	"github.com/segue-cluster/segue/handoff/section"
)

// A list that grows at one end and may shrink at the other.
func ExampleMap_list() {
	var s struct {
		First, Next uint64 // positions; the list has Next-First entries
		Log         section.Map[uint64, string]
	}

	for _, line := range []string{"opened", "paid", "closed"} {
		s.Log.Set(s.Next, line)
		s.Next++
	}

	s.Log.Delete(s.First)
	s.First++

	for i := s.First; i < s.Next; i++ {
		line, _ := s.Log.Get(i)
		fmt.Println(i, line)
	}
	// Output:
	// 1 paid
	// 2 closed
}

// A large value that is sent only by the turns that change it.
func ExampleMap_cell() {
	var s struct {
		Views int
		Photo section.Map[string, []byte] // one entry, with the key ""
	}

	s.Photo.Set("", make([]byte, 500_000))

	s.Views++ // costs a few bytes, wherever the process is mirrored

	photo, ok := s.Photo.Get("")
	fmt.Println(s.Views, len(photo), ok)
	// Output: 1 500000 true
}
