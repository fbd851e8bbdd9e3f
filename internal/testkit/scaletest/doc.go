// Package scaletest connects tests with "make scale", which chooses their size and collects their measurements.
package scaletest
