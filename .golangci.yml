version: "2"
run:
  timeout: 10m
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
          allow: [cmp, container/heap, strconv, strings]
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
        decisions:
          files: ["**/agent/journal/*.go", "**/agent/queue/*.go", "**/agent/leader/*.go", "!**/agent/leader/{loop,seat}.go", "!$test"]
          deny:
            - pkg: sync
              desc: decisions are made by one goroutine, without locks
            - pkg: context
              desc: decisions do no I/O
        parts:
          files: ["**/agent/broker/*.go", "**/agent/broker/*/*.go", "**/agent/capsule/*.go", "**/agent/delivery/*.go", "**/agent/group/*.go", "**/agent/socket/*.go", "**/client/*.go", "!$test"]
          deny:
            - pkg: github.com/fairlead/fairlead/cmd
              desc: commands import parts, not the other way round
            - pkg: github.com/spf13/cobra
              desc: the command line belongs into cmd
        records:
          files: ["**/agent/group/*.go", "**/agent/controls/*.go", "!$test"]
          deny:
            - pkg: github.com/fairlead/fairlead/agent/broker$
              desc: what is kept in the bucket needs agent/broker/bucket, and no queue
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
