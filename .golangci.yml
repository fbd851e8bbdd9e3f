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
          allow: [cmp, strconv, strings, github.com/fairlead/fairlead/internal/base/heap]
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
        # The layers, as DESIGN.md draws them. A package imports only from its own layer and those below it.
        layer-1-basics:
          files: ["${base-path}/internal/base/**", "${base-path}/agent/api/*.go", "${base-path}/config/*.go", "${base-path}/fairshare/*.go", "${base-path}/priority/*.go", "!$test"]
          deny:
            - {pkg: "github.com/fairlead/fairlead/internal/core/", desc: that is a higher layer}
            - {pkg: "github.com/fairlead/fairlead/internal/leader", desc: that is a higher layer}
            - {pkg: "github.com/fairlead/fairlead/internal/nats/", desc: that is a higher layer}
            - {pkg: "github.com/fairlead/fairlead/internal/records/", desc: that is a higher layer}
            - {pkg: "github.com/fairlead/fairlead/leases", desc: that is a higher layer}
            - {pkg: "github.com/fairlead/fairlead/internal/broker", desc: that is a higher layer}
            - {pkg: "github.com/fairlead/fairlead/internal/apps/", desc: that is a higher layer}
            - {pkg: "github.com/fairlead/fairlead/internal/service/", desc: that is a higher layer}
            - {pkg: "github.com/fairlead/fairlead/agent$", desc: that is a higher layer}
        layer-2-decisions:
          files: ["${base-path}/internal/core/**", "!$test"]
          deny:
            - {pkg: "github.com/fairlead/fairlead/internal/leader", desc: that is a higher layer}
            - {pkg: "github.com/fairlead/fairlead/internal/nats/", desc: that is a higher layer}
            - {pkg: "github.com/fairlead/fairlead/internal/records/", desc: that is a higher layer}
            - {pkg: "github.com/fairlead/fairlead/leases", desc: that is a higher layer}
            - {pkg: "github.com/fairlead/fairlead/internal/broker", desc: that is a higher layer}
            - {pkg: "github.com/fairlead/fairlead/internal/apps/", desc: that is a higher layer}
            - {pkg: "github.com/fairlead/fairlead/internal/service/", desc: that is a higher layer}
            - {pkg: "github.com/fairlead/fairlead/agent$", desc: that is a higher layer}
        layer-3-protocol:
          files: ["${base-path}/internal/leader/**", "!$test"]
          deny:
            - {pkg: "github.com/fairlead/fairlead/internal/nats/", desc: that is a higher layer}
            - {pkg: "github.com/fairlead/fairlead/internal/records/", desc: that is a higher layer}
            - {pkg: "github.com/fairlead/fairlead/leases", desc: that is a higher layer}
            - {pkg: "github.com/fairlead/fairlead/internal/broker", desc: that is a higher layer}
            - {pkg: "github.com/fairlead/fairlead/internal/apps/", desc: that is a higher layer}
            - {pkg: "github.com/fairlead/fairlead/internal/service/", desc: that is a higher layer}
            - {pkg: "github.com/fairlead/fairlead/agent$", desc: that is a higher layer}
        layer-4-streams:
          files: ["${base-path}/internal/nats/**", "!$test"]
          deny:
            - {pkg: "github.com/fairlead/fairlead/internal/records/", desc: that is a higher layer}
            - {pkg: "github.com/fairlead/fairlead/leases", desc: that is a higher layer}
            - {pkg: "github.com/fairlead/fairlead/internal/broker", desc: that is a higher layer}
            - {pkg: "github.com/fairlead/fairlead/internal/apps/", desc: that is a higher layer}
            - {pkg: "github.com/fairlead/fairlead/internal/service/", desc: that is a higher layer}
            - {pkg: "github.com/fairlead/fairlead/agent$", desc: that is a higher layer}
        layer-5-records:
          files: ["${base-path}/internal/records/**", "${base-path}/leases/*.go", "!$test"]
          deny:
            - {pkg: "github.com/fairlead/fairlead/internal/broker", desc: that is a higher layer}
            - {pkg: "github.com/fairlead/fairlead/internal/apps/", desc: that is a higher layer}
            - {pkg: "github.com/fairlead/fairlead/internal/service/", desc: that is a higher layer}
            - {pkg: "github.com/fairlead/fairlead/agent$", desc: that is a higher layer}
        layer-6-connection:
          files: ["${base-path}/internal/broker/**", "!$test"]
          deny:
            - {pkg: "github.com/fairlead/fairlead/internal/apps/", desc: that is a higher layer}
            - {pkg: "github.com/fairlead/fairlead/internal/service/", desc: that is a higher layer}
            - {pkg: "github.com/fairlead/fairlead/agent$", desc: that is a higher layer}
        layer-7-apps:
          files: ["${base-path}/internal/apps/**", "!$test"]
          deny:
            - {pkg: "github.com/fairlead/fairlead/internal/service/", desc: that is a higher layer}
            - {pkg: "github.com/fairlead/fairlead/agent$", desc: that is a higher layer}
        layer-8-services:
          files: ["${base-path}/internal/service/**", "!$test"]
          deny:
            - {pkg: "github.com/fairlead/fairlead/agent$", desc: that is a higher layer}
        layer-2-and-3-libraries:
          files: ["${base-path}/internal/core/**", "${base-path}/internal/leader/**", "!$test"]
          list-mode: strict
          allow:
            - $gostd
            - github.com/fairlead/fairlead/agent/api$
            - github.com/fairlead/fairlead/config$
            - github.com/fairlead/fairlead/fairshare$
            - github.com/fairlead/fairlead/priority$
            - github.com/fairlead/fairlead/internal/core/
            - github.com/fairlead/fairlead/internal/leader
            - github.com/fairlead/fairlead/internal/base/fastjson$
            - github.com/fairlead/fairlead/internal/base/heap$
            - github.com/fairlead/fairlead/internal/base/names$
            - github.com/fairlead/fairlead/internal/base/loop$
            - github.com/hashicorp/go-hclog
            - github.com/netresearch/go-cron
        layer-2-no-loop-or-log:
          files: ["${base-path}/internal/core/**", "!$test"]
          deny:
            - {pkg: "github.com/fairlead/fairlead/internal/base/loop", desc: decisions are values}
            - {pkg: "github.com/hashicorp/go-hclog", desc: decisions are values}
        layer-2-and-3-no-io:
          files: ["${base-path}/internal/core/**", "${base-path}/internal/leader/**", "!$test"]
          deny:
            - {pkg: "net", desc: decisions do no I/O}
            - {pkg: "os", desc: decisions do no I/O}
        layer-2-and-3-one-goroutine:
          files: ["${base-path}/internal/core/**", "${base-path}/internal/leader/*.go", "!${base-path}/internal/leader/seat.go", "!${base-path}/internal/leader/agentwide.go", "!$test"]
          deny:
            - {pkg: "sync", desc: one goroutine makes all decisions without locks or waits}
            - {pkg: "context", desc: one goroutine makes all decisions without locks or waits}
        only-layer-4-to-6-use-nats:
          files: ["${base-path}/agent/**", "${base-path}/internal/base/**", "${base-path}/internal/apps/**", "${base-path}/internal/service/**", "${base-path}/internal/records/{controls,group}/*.go", "!$test"]
          deny:
            - {pkg: "github.com/nats-io", desc: only layers 4 to 6 talk to NATS}
        services-below-admin:
          files: ["${base-path}/internal/service/**", "!${base-path}/internal/service/admin/**", "!${base-path}/internal/service/repair/**", "!$test"]
          deny:
            - {pkg: "github.com/fairlead/fairlead/internal/service/admin", desc: admin is the topmost service}
            - {pkg: "github.com/fairlead/fairlead/internal/service/repair", desc: admin is the topmost service}
        services-below-status:
          files: ["${base-path}/internal/service/{provision,witness,cron,events,steps,node,apierror}/**", "!$test"]
          deny:
            - {pkg: "github.com/fairlead/fairlead/internal/service/status", desc: status reads the other services}
        services-node:
          files: ["${base-path}/internal/service/{node,apierror}/**", "!$test"]
          deny:
            - {pkg: "github.com/fairlead/fairlead/internal/service/provision", desc: node is the lowest service and calls the others through hooks}
            - {pkg: "github.com/fairlead/fairlead/internal/service/cron", desc: node is the lowest service and calls the others through hooks}
            - {pkg: "github.com/fairlead/fairlead/internal/service/events", desc: node is the lowest service and calls the others through hooks}
            - {pkg: "github.com/fairlead/fairlead/internal/service/steps", desc: node is the lowest service and calls the others through hooks}
        parts:
          files: ["${base-path}/agent/**", "${base-path}/internal/**", "${base-path}/client/*.go", "!$test"]
          deny:
            - {pkg: "github.com/fairlead/fairlead/cmd", desc: the command line imports the parts}
            - {pkg: "github.com/spf13/cobra", desc: the command line imports the parts}
        test-support:
          files: ["${base-path}/agent/**", "${base-path}/cmd/**", "${base-path}/internal/**", "${base-path}/client/*.go", "!${base-path}/internal/testkit/**", "!$test"]
          deny:
            - {pkg: "github.com/fairlead/fairlead/internal/testkit/", desc: only tests import their support}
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
      - path-except: (^fairshare/|^priority/|^leases/(action|machine|peers|record|view)\.go|^internal/(core|leader)/)
        linters: [forbidigo]
        text: pure packages
      - path: ^internal/leader/seat\.go
        linters: [forbidigo]
        text: pure packages
      - path: _test\.go
        linters: [forbidigo, errcheck]
      - path: ^(cmd|clients|examples|integration)/
        linters: [forbidigo]
formatters:
  enable: [gofmt]
