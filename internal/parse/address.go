package parse

import "regexp"

var networkForm = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9+.-]*://|^[^/]*:[0-9]+$`)

// IsNetworkAddress reports whether what should be a path is a URL or a host:port.
func IsNetworkAddress(path string) bool { return networkForm.MatchString(path) }
