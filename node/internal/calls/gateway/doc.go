// Package gateway implements the backend of the HTTP/JSON call gateway.
package gateway
