// Package docs checks the manual and the deployment files against the code.
//
// With -update, its tests regenerate the reference pages ("make docs"). With the
// build tag e2e, they also run the tutorial in a module outside the checkout.
package docs
