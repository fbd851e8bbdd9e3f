package config

import "path/filepath"

// AnyLoopbackPort is a listen address that picks a free port on the loopback interface.
const AnyLoopbackPort = "127.0.0.1:0"

// LoadPrivate is like [Load], but for an agent that serves a single command and may share its host with similar agents.
// It changes the defaults so that the agents do not collide: the sockets are in dir, the probes are off, and the
// dashboard uses a free port.
func LoadPrivate(path, dir string) (*Config, []Problem, error) {
	return load(path, func(d *decoder) { d.privateDir = dir })
}

// listenPrivately replaces the default socket path and ports, which two agents on one host cannot share. checkListen
// later derives the admin socket's path from the app socket's.
func (d *decoder) listenPrivately(l *Listen) {
	if !d.isSet("listen.socket") {
		l.Socket = filepath.Join(d.privateDir, "agent.sock")
		for _, setting := range []string{"listen.mode", "listen.allow_uids", "listen.allow_gids"} {
			d.warn(d.isSet(setting), setting, "other users cannot connect while the socket is in a private folder: set listen.socket to a path that they can reach")
		}
	}
	if !d.isSet("listen.probes_http") {
		l.ProbesHTTP = ""
	}
	if !d.isSet("listen.dashboard_http") {
		l.DashboardHTTP = AnyLoopbackPort
	}
}
