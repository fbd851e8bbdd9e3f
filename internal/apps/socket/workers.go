package socket

import (
	"cmp"
	"net/http"
	"net/url"
	"strconv"

	"github.com/fairlead/fairlead/agent/api"
)

// maxHost limits the length of a worker's decoded host name, in bytes.
const maxHost = 255

// readHostAndPID returns where a worker runs, according to the headers of its session. Both headers are optional. The
// host name may have any characters, because an odd name must not keep a worker from working.
func readHostAndPID(h http.Header) (string, int, error) {
	host, err := url.PathUnescape(h.Get(api.HeaderHost))
	if err != nil || len(host) > maxHost {
		return "", 0, invalidHeader("%s cannot be %.32q: use a percent-encoded name of up to %d bytes", api.HeaderHost, h.Get(api.HeaderHost), maxHost)
	}
	pid, err := strconv.ParseUint(cmp.Or(h.Get(api.HeaderPID), "0"), 10, 31)
	if err != nil {
		return "", 0, invalidHeader("%s cannot be %.32q: use the id of the worker's process, such as 4711", api.HeaderPID, h.Get(api.HeaderPID))
	}
	return host, int(pid), nil
}

func (x *exchange) handleListWorkers() (any, error) { return x.Book.Workers(), nil }
