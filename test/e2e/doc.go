// Package e2e is empty. Its import path was released; its tests are in test/external/e2e.
package e2e
