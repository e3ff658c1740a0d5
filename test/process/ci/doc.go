// Package ci tests the scripts in .ci and the Makefile. The scripts run in a small Git repository, mostly with programs
// that only record their calls. The package contains only tests, behind the tag "programs".
package ci
