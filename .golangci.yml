version: "2"
run:
  timeout: 0
  build-tags: [disable_grpc_modules, long]
linters:
  default: none
  enable:
    - errorlint
    - fatcontext
    - forbidigo
    - gochecknoinits
    - govet
    - ineffassign
    - misspell
    - nilerr
    - nolintlint
    - revive
    - sloglint
    - staticcheck
    - unconvert
    - unused
    - usetesting
    - wastedassign
  settings:
    forbidigo:
      analyze-types: true
      forbid:
        - pattern: ^(fmt\.Print(|f|ln)|print|println)$
          msg: write to an injected writer or logger
        - pattern: ^.*$
          pkg: ^log$
          msg: use an injected slog.Logger
        - pattern: ^time\.Sleep$
          msg: wait for an explicit signal
    nolintlint:
      require-explanation: true
      require-specific: true
    staticcheck:
      checks: ["all", "-ST1000", "-ST1003", "-ST1020", "-ST1021", "-ST1022", "-QF*"]
    revive:
      rules:
        - name: exported
          arguments: [disableStutteringCheck]
        - name: package-comments
        - name: context-as-argument
        - name: error-naming
        - name: error-strings
        - name: unused-receiver
          disabled: true
  exclusions:
    rules:
      # A comment need not begin with the name.
      - text: "^exported: comment on exported"
        linters: [revive]
      # The prebuilt linter reports methods of generic types as unused. The step
      # "unused" of the full tier checks these packages with a newer version.
      - path: ^(connector/(connectortest|filesink|funcsink|hybrid|kafka|postgres|splitreader|writeahead)/)
        linters: [unused]
      - path: ^(examples|bench)/
        linters: [forbidigo]
      # In a synctest bubble sleeping moves the virtual clock.
      - path: ^(internal/engine/(coord|recovery)|connector/ratelimit)/.*_test\.go$
        text: time.Sleep
        linters: [forbidigo]
formatters:
  enable:
    - gofmt
