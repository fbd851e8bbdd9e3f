package delivered

import "golang.org/x/sys/unix"

// systemBoot returns a text that changes whenever the system starts.
func systemBoot() (string, error) { return unix.Sysctl("kern.bootsessionuuid") }
