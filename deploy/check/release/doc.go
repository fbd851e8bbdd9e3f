// Package release holds no code. Its tests build a release for the platform that they run on, and use it as people do, without
// containers: the image is unpacked and started without rights on a root that cannot be written, and the Debian and RPM packages are installed, run,
// upgraded and removed by a systemd of their own, on a copy of this machine's files that is thrown away. That systemd also follows
// docs/one-host.md. "make host" does so in an emulated machine, and adds a power cut and a full disk.
// The packages for pip, npm and Bundler are installed as docs/install.md says, and run a worker each.
package release
