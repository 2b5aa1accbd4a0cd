# An image with one Weir job; see docs/operate/deploy.md. Build it in the root of the job's module:
#
#   go mod vendor
#   docker build --build-arg PACKAGE=./cmd/visits -t visits:1 .
#
# The build cannot reach a clone of Weir outside the module, so it uses the copy in vendor.

FROM golang:1.26 AS build
WORKDIR /src
COPY . .
ARG PACKAGE=.
# Without cgo the binary is static. The tag embeds the time zones.
RUN CGO_ENABLED=0 go build -trimpath -tags timetzdata -ldflags=-w -o /out/job "$PACKAGE"
RUN mkdir -m 1777 /out/tmp

FROM scratch
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /out/ /
USER 65532:65532
EXPOSE 9464
# The job is process 1, so it receives SIGTERM and stops with a final snapshot.
ENTRYPOINT ["/job"]
CMD ["run"]
