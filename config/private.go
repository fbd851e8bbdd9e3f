package config

import "path/filepath"

// AnyLoopbackPort is the address of a listener that takes a free port on this host.
const AnyLoopbackPort = "127.0.0.1:0"

// LoadPrivate is [Load] for an agent that serves one command, and may share its host with other such agents. Unless the file says
// otherwise, the sockets are in dir, the probes are off, and the dashboard takes a free port.
func LoadPrivate(path, dir string) (*Config, []Problem, error) {
	return load(path, func(d *decoder) { d.privateDir = dir })
}

// listenPrivately replaces the defaults that two agents cannot share. The admin socket follows the app's, in checkListen.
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
