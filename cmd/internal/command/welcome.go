package command

import (
	"bytes"
	"path/filepath"
	"text/template"

	"github.com/fairlead/fairlead/config"
)

const welcomeText = `FAIRLEAD_SOCKET=unix://{{.Socket}}

{{if .File -}}
Fairlead runs the queues of {{.File}} on an embedded server. The file's NATS server, sockets and replicas are not used.
{{- else -}}
Fairlead is running. Queues are created on first use, with fair share and the levels high, medium and low.
{{- end}}
Everything is in {{.Folder}}, and is deleted after Ctrl-C.
{{- with .Dashboard}}
Its dashboard is at {{.}}{{end}}

{{with .Hidden -}}
Commands and clients will not find this agent by themselves ({{.}}). Set:
{{- else -}}
Your commands and clients find this agent by themselves. If their TMPDIR differs, set:
{{- end}}

  export FAIRLEAD_SOCKET={{quote (print "unix://" .Socket)}}

In another terminal:

  {{.Me}} publish {{.Queue}} {{if not .File}}--priority low {{end}}--key acme 'monthly report'
  {{.Me}} publish {{.Queue}} {{if not .File}}--priority high {{end}}--key globex 'an order'
  {{.Me}} queues {{.Queue}}
  {{.Me}} pull {{.Capsule}} --max 10 --ack
  {{.Me}} work {{.Capsule}} --concurrency 4 -- sh -c 'cat; echo " for $FAIRLEAD_KEY"'
{{- if .NATS.Embedded.Listen}}
  nats -s nats://{{.NATS.Embedded.Listen}} pub {{.NATS.Prefix}}.q.{{.Queue}}.p0.acme 'from a plain NATS client'{{end}}

The same with curl:

  curl --unix-socket {{quote .Socket}} -H 'Fairlead-Key: acme' -d 'hello' http://localhost/v1/queues/{{.Queue}}/messages
  curl --unix-socket {{quote .Socket}} -X POST 'http://localhost/v1/capsules/{{.Capsule}}/pull?max=10'
  curl --unix-socket {{quote .Socket}} -d '[{"token":"TOKEN","result":"ack"}]' http://localhost/v1/settle
`

// printWelcome prints a dev agent's greeting: a FAIRLEAD_SOCKET line for scripts to read, followed by example commands.
// discoveryErr is the reason why clients cannot find the agent automatically, or nil if they can.
func (a *app) printWelcome(cfg *config.Config, file, dashboard string, discoveryErr error) error {
	page := template.Must(template.New("welcome").Funcs(template.FuncMap{"quote": shellQuote}).Parse(welcomeText))
	var text bytes.Buffer // buffered, so that a script never reads a partial line
	err := page.Execute(&text, map[string]any{
		"Socket": cfg.Listen.Socket, "Folder": filepath.Dir(cfg.Listen.Socket), "File": file, "Dashboard": dashboard, "Hidden": discoveryErr,
		"Me": selfCommand(), "Queue": cfg.Capsules[0].Queues[0], "Capsule": cfg.Capsules[0].Name, "NATS": cfg.NATS,
	})
	if err == nil {
		_, err = text.WriteTo(a.stdout)
	}
	return err
}
