// Package callrate compares the call rates of real nodes with those of Segue 0.5.0, which has no admission.
package callrate
