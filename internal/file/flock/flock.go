// Package flock locks files, and releases the lock of one that bbolt has opened for reading.
//
// That library only closes such a file. A child process that was forked meanwhile shares the lock until it calls exec,
// and keeps the next writer out.
package flock

import "os"

// A File records the file that bbolt opens.
type File struct{ opened *os.File }

// Open is a value for bbolt's option OpenFile.
func (f *File) Open(name string, flag int, mode os.FileMode) (*os.File, error) {
	var err error

	f.opened, err = os.OpenFile(name, flag, mode)

	return f.opened, err
}

// Close releases the lock, and closes the file.
func (f *File) Close() error {
	f.Unlock()

	return f.opened.Close()
}
