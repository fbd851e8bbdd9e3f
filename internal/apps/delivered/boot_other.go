//go:build !darwin

package delivered

import "os"

// systemBoot returns a text that changes whenever the system starts.
func systemBoot() (string, error) {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return string(id), err
}
