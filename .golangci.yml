version: "2"
run:
  timeout: 10m
  build-tags: [long]
linters:
  default: standard
  enable:
    - depguard
    - errorlint
    - forbidigo
    - misspell
    - nolintlint
    - unconvert
  settings:
    errcheck:
      exclude-functions:
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
        - (io.Closer).Close
        - (*os.File).Close
        - (net.Conn).Close
        - (net.Listener).Close
        - (*net/http.Response).Body.Close
        - os.RemoveAll
        - os.Remove
        - io.Copy
        - (*io.PipeReader).Close
    staticcheck:
      # Everything but suggestions of style, which are a matter of taste.
      checks: [all, -QF*, -ST*, -S1005] # S1005: errcheck wants a receive of an error to be assigned
    depguard:
      rules:
        schedulers:
          files: ["**/fairshare/*.go", "!$test"]
          list-mode: strict
          allow: [cmp, strconv, strings, github.com/fairlead/fairlead/internal/heap]
        levels:
          files: ["**/priority/*.go", "!$test"]
          list-mode: strict
          allow: [github.com/fairlead/fairlead/fairshare]
        configuration:
          files: ["**/config/*.go", "!$test"]
          deny:
            - pkg: github.com/nats-io
              desc: the file knows nothing of NATS
            - pkg: github.com/fairlead/fairlead/agent
              desc: the agent imports config, not the other way round
        # The layers of agent/, as DESIGN.md draws them. A package imports only from its own layer and those below it.
        layer-1-basics:
          files: ["**/agent/api/*.go", "**/agent/broker/names/*.go", "**/agent/broker/logthrottle/*.go", "**/agent/payload/*.go", "**/agent/jsonfield/*.go", "**/agent/loop/*.go", "**/agent/tcp/*.go", "!$test"]
          list-mode: lax
          allow:
            - github.com/fairlead/fairlead/agent/api$
            - github.com/fairlead/fairlead/agent/broker/names$
          deny:
            - {pkg: "github.com/fairlead/fairlead/agent", desc: layer 1 imports nothing from the layers above it}
            - {pkg: "github.com/fairlead/fairlead/leases", desc: layer 1 imports nothing from the layers above it}
        layer-2-decisions:
          files: ["**/agent/queue/*.go", "**/agent/journal/*.go", "**/agent/internal/core/**", "!$test"]
          list-mode: strict
          allow:
            - github.com/go-json-experiment/json/jsontext
            - github.com/fairlead/fairlead/internal/fastjson
            - $gostd
            - github.com/fairlead/fairlead/agent/api$
            - github.com/fairlead/fairlead/agent/broker/names$
            - github.com/fairlead/fairlead/config$
            - github.com/fairlead/fairlead/fairshare$
            - github.com/fairlead/fairlead/priority$
            - github.com/fairlead/fairlead/agent/queue$
            - github.com/fairlead/fairlead/agent/journal$
            - github.com/fairlead/fairlead/agent/internal/core/
            - github.com/fairlead/fairlead/internal/heap$
            - github.com/netresearch/go-cron
        layer-3-leader:
          files: ["**/agent/leader/*.go", "**/agent/internal/member/**", "!$test"]
          list-mode: strict
          allow:
            - $gostd
            - github.com/fairlead/fairlead/agent/api$
            - github.com/fairlead/fairlead/agent/broker/names$
            - github.com/fairlead/fairlead/config$
            - github.com/fairlead/fairlead/fairshare$
            - github.com/fairlead/fairlead/priority$
            - github.com/fairlead/fairlead/agent/queue$
            - github.com/fairlead/fairlead/agent/journal$
            - github.com/fairlead/fairlead/agent/internal/core/
            - github.com/fairlead/fairlead/internal/heap$
            - github.com/netresearch/go-cron
            - github.com/fairlead/fairlead/agent/leader$
            - github.com/fairlead/fairlead/agent/internal/member/
            - github.com/fairlead/fairlead/agent/loop$
            - github.com/hashicorp/go-hclog
        layer-2-and-3-no-io:
          files: ["**/agent/queue/*.go", "**/agent/journal/*.go", "**/agent/internal/core/**", "**/agent/leader/*.go", "**/agent/internal/member/**", "!$test"]
          deny:
            - {pkg: "net", desc: decisions do no I/O}
            - {pkg: "os", desc: decisions do no I/O}
        layer-2-and-3-one-goroutine:
          files: ["**/agent/queue/*.go", "**/agent/journal/*.go", "**/agent/internal/core/**", "**/agent/leader/*.go", "!**/agent/leader/seat.go", "!$test"]
          deny:
            - {pkg: "sync", desc: one goroutine makes all decisions without locks}
            - {pkg: "context", desc: decisions never wait}
        layer-4-streams:
          files: ["**/agent/broker/*/**", "!$test"]
          deny:
            - {pkg: "github.com/fairlead/fairlead/agent/internal/nats", desc: layer 4 never imports layer 5}
            - {pkg: "github.com/fairlead/fairlead/agent/internal/backup", desc: layer 4 never imports layer 5}
            - {pkg: "github.com/fairlead/fairlead/agent/group", desc: layer 4 never imports layer 5}
            - {pkg: "github.com/fairlead/fairlead/agent/controls", desc: layer 4 never imports layer 5}
            - {pkg: "github.com/fairlead/fairlead/agent/schedules", desc: layer 4 never imports layer 5}
            - {pkg: "github.com/fairlead/fairlead/leases", desc: layer 4 never imports layer 5}
        layer-4-and-5-below-the-broker:
          files: ["**/agent/broker/*/**", "**/agent/internal/nats/**", "**/agent/internal/backup/*.go", "**/agent/group/*.go", "**/agent/controls/*.go", "**/agent/schedules/*.go", "${base-path}/leases/*.go", "!$test"]
          deny:
            - {pkg: "github.com/fairlead/fairlead/agent/broker$", desc: the broker is built from layers 4 and 5}
        layer-4-to-6-below-the-api:
          files: ["**/agent/broker/**", "**/agent/internal/nats/**", "**/agent/internal/backup/*.go", "**/agent/group/*.go", "**/agent/controls/*.go", "**/agent/schedules/*.go", "${base-path}/leases/*.go", "!$test"]
          deny:
            - {pkg: "github.com/fairlead/fairlead/agent/socket", desc: layers 4 to 6 never import layer 7}
            - {pkg: "github.com/fairlead/fairlead/agent/capsule", desc: layers 4 to 6 never import layer 7}
            - {pkg: "github.com/fairlead/fairlead/agent/delivery", desc: layers 4 to 6 never import layer 7}
            - {pkg: "github.com/fairlead/fairlead/agent/metrics", desc: layers 4 to 6 never import layer 7}
            - {pkg: "github.com/fairlead/fairlead/agent/overview", desc: layers 4 to 6 never import layer 7}
            - {pkg: "github.com/fairlead/fairlead/agent/tracing", desc: layers 4 to 6 never import layer 7}
            - {pkg: "github.com/fairlead/fairlead/agent/dashboard", desc: layers 4 to 6 never import layer 7}
        only-layer-4-to-6-use-nats:
          files: ["**/agent/**", "!**/agent/broker/**", "!**/agent/internal/nats/**", "!**/agent/internal/backup/*.go", "!$test"]
          deny:
            - {pkg: "github.com/nats-io", desc: only layers 4 to 6 talk to NATS}
        only-the-agent-uses-services:
          files: ["**/agent/*/**", "!**/agent/internal/service/**", "!$test"]
          deny:
            - {pkg: "github.com/fairlead/fairlead/agent/internal/service", desc: only package agent and other services import a service}
        nothing-imports-the-agent:
          files: ["**/agent/*/**", "!$test"]
          deny:
            - {pkg: "github.com/fairlead/fairlead/agent$", desc: package agent only connects the parts}
        services-below-admin:
          files: ["**/agent/internal/service/**", "!**/agent/internal/service/admin/**", "!$test"]
          deny:
            - {pkg: "github.com/fairlead/fairlead/agent/internal/service/admin", desc: admin is the topmost service}
        services-below-status:
          files: ["**/agent/internal/service/{provision,cron,events,steps,node,apierror,problems}/**", "!$test"]
          deny:
            - {pkg: "github.com/fairlead/fairlead/agent/internal/service/status", desc: status reads the other services}
        services-node:
          files: ["**/agent/internal/service/{node,apierror,problems}/**", "!$test"]
          deny:
            - {pkg: "github.com/fairlead/fairlead/agent/internal/service/provision", desc: node is the lowest service and calls the others through hooks}
            - {pkg: "github.com/fairlead/fairlead/agent/internal/service/cron", desc: node is the lowest service and calls the others through hooks}
            - {pkg: "github.com/fairlead/fairlead/agent/internal/service/events", desc: node is the lowest service and calls the others through hooks}
            - {pkg: "github.com/fairlead/fairlead/agent/internal/service/steps", desc: node is the lowest service and calls the others through hooks}
        parts:
          files: ["**/agent/broker/*.go", "**/agent/broker/*/*.go", "**/agent/capsule/*.go", "**/agent/delivery/*.go", "**/agent/group/*.go", "**/agent/socket/*.go", "**/client/*.go", "!$test"]
          deny:
            - pkg: github.com/fairlead/fairlead/cmd
              desc: commands import parts, not the other way round
            - pkg: github.com/spf13/cobra
              desc: the command line belongs into cmd
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^time\.(Now|Since|Until|After|NewTimer|Sleep|Tick|AfterFunc)$
          msg: pure packages take the time as an argument, so that simulations own the clock
        - pattern: ^(math/)?rand\.(N|Int|IntN|Int64|Int64N|Uint64|Float64|Shuffle|Perm)$
          msg: pure packages take a seed, so that a run can be repeated
        - pattern: ^os\.Exit$
          msg: only the command exits
        - pattern: ^fmt\.Print(f|ln)?$
          msg: only commands and examples print; use the logger
  exclusions:
    generated: lax
    rules:
      # Only the pure parts are kept from clocks and random numbers.
      - path-except: (^fairshare/|^priority/|^leases/(action|machine|peers|record|view)\.go|^agent/(journal|queue)/|^agent/internal/core/|^agent/leader/)
        linters: [forbidigo]
        text: pure packages
      - path: ^agent/leader/seat\.go
        linters: [forbidigo]
        text: pure packages
      - path: _test\.go
        linters: [forbidigo, errcheck]
      - path: ^(cmd|clients|examples|integration)/
        linters: [forbidigo]
formatters:
  enable: [gofmt]
