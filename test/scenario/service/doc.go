// Package service tests the API for writing services, using only public packages.
package service
