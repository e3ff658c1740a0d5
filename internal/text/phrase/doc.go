// Package phrase formats the values of the admin API for people, so that all user interfaces use the same wording.
//
// Its functions are pure and depend on no locale. Their texts are not for programs
// and may change with any release.
package phrase
