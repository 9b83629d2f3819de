# Image of the sluice relay: one static binary and the certificate authorities,
# run as an unprivileged user. From the top of the repository:
#
#   docker build -f docs/deploy/Dockerfile --build-arg VERSION=v1.0.0 -t sluice .
#   docker run --rm -p 8787:8787 --ulimit nofile=65536 \
#     -v "$PWD/tokens:/tokens:ro" -e AEP_TOKEN_FILE=/tokens sluice
#
# A relay without a token binds loopback, which in a container nobody else
# reaches: give it a token (AEP_TOKEN_FILE, AEP_TOKEN), or, behind something
# that protects it, AEP_HOST=0.0.0.0. The token file has to be readable to user
# 65532. "docker kill -s HUP" reads it again, if it was changed in place or its
# directory is mounted: a mounted file that was replaced stays the old one.
#
# For a build that gives the same bytes next year too, pin the builder:
#   --build-arg BUILDER=golang:1.26.8-bookworm@sha256:...

ARG BUILDER=golang:1.26.8-bookworm

FROM ${BUILDER} AS build
WORKDIR /src
# Neither another toolchain nor another version than go.mod and go.sum name.
ENV CGO_ENABLED=0 GOTOOLCHAIN=local GOFLAGS=-mod=readonly
COPY . .
ARG VERSION=dev
RUN go build -trimpath -buildvcs=false -ldflags "-X main.buildVersion=${VERSION}" -o /sluice ./cmd/sluice && mkdir /data

FROM scratch
COPY --from=build /sluice /sluice
# For wss:// and https:// peers. To trust a private authority too, mount its
# certificate as another file in /etc/ssl/certs.
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
# Mount a volume here that user 65532 can write. With a read-only root and no
# volume the relay starts only with SLUICE_SURFACES=aep, which stores nothing.
COPY --from=build --chown=65532:65532 /data /data
ENV SLUICE_DATA=/data
VOLUME /data
USER 65532:65532
EXPOSE 8787
# The farewell takes up to 10 s, which is what "docker stop" waits. With
# SLUICE_SHUTDOWN_DELAY or SLUICE_DRAIN give it more: docker stop -t 75.
STOPSIGNAL SIGTERM
# There is no HEALTHCHECK, since there is nothing here to run one with: ask
# GET /healthz (alive) and GET /readyz (ready) from outside.
ENTRYPOINT ["/sluice"]
CMD ["serve"]
