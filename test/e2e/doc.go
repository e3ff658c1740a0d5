// Package e2e is empty. It remains because a released version of Segue had this import path. The tests are in
// test/external/e2e.
package e2e
