// Package production tests --production and the forecast of losses, in simulated time.
package production
