package parse

import "regexp"

var networkForm = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9+.-]*://|^[^/]*:[0-9]+$`)

// IsNetworkAddress reports whether path looks like a URL or a host:port pair instead of a file path.
func IsNetworkAddress(path string) bool { return networkForm.MatchString(path) }
