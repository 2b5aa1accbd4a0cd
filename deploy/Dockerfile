# An image with one Weir job; see docs/operate/deploy.md. Build it in the root of the job's module:
#
#   go mod vendor
#   docker build --build-arg PACKAGE=./cmd/visits -t visits:1 .
#
# The build cannot reach a clone of Weir outside the module, so it uses the copy in vendor.

# The image golang downloads no other toolchain, so its version must be at least that of the line "go" in go.mod.
ARG GO=1.27
FROM golang:$GO AS base
WORKDIR /src
# For example, weir_nolsm. Separate several tags with commas.
ARG TAGS=
# Without cgo the binary is static. The tag embeds the time zones.
ENV CGO_ENABLED=0 GOFLAGS="-trimpath -tags=timetzdata,$TAGS"

# This stage lists the packages that the job imports from other modules and from the standard library. It adds the
# job's CPU profile, if there is one, because Go compiles all these packages again for each profile.
FROM base AS list
COPY . .
ARG PACKAGE=.
RUN mkdir /src/.dependencies
RUN go list -deps -f '{{if not (and .Module .Module.Main)}}{{.ImportPath}}{{end}}' "$PACKAGE" > /src/.dependencies/list
RUN profile=$(go list -f '{{.Dir}}' "$PACKAGE")/default.pgo; [ ! -f "$profile" ] || cp "$profile" /src/.dependencies

FROM base AS build
# The next layers keep the compiled dependencies until go.mod, vendor, the list or the profile changes.
COPY go.mod go.sum ./
COPY vendor vendor
COPY --from=list /src/.dependencies .dependencies
RUN profile=.dependencies/default.pgo; [ -f $profile ] || profile=off; xargs go build -pgo=$profile < .dependencies/list
COPY . .
ARG PACKAGE=.
RUN go build -ldflags=-w -o /out/job "$PACKAGE"
RUN mkdir -m 1777 /out/tmp

FROM scratch
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /out/ /
USER 65532:65532
EXPOSE 9464
# The job is process 1, so it receives SIGTERM and stops with a final snapshot.
ENTRYPOINT ["/job"]
CMD ["run"]
