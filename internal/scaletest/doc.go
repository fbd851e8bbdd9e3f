// Package scaletest connects tests with "make scale", which chooses their size and collects what they measure.
package scaletest
