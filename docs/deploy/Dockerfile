# Image of the sluice relay: one static binary, its licenses and the certificate
# authorities, run as an unprivileged user. From the top of the repository:
#
#   docker build --pull -f docs/deploy/Dockerfile \
#     --build-arg COMMIT="$(git rev-parse HEAD)" -t sluice .
#   docker run --rm -p 8787:8787 --ulimit nofile=65536 \
#     -v "$PWD/tokens:/tokens:ro" -e AEP_TOKEN_FILE=/tokens sluice
#
# Without a token the relay listens on loopback, which is unreachable from outside
# the container. Set AEP_TOKEN_FILE or AEP_TOKEN, or AEP_HOST=0.0.0.0 and
# AEP_ALLOW_OPEN=1 if something else controls access.
# Make a token with "openssl rand -hex 32". User 65532 must be able to read
# the token file.
# "docker kill -s HUP" reloads it. Edit it in place or mount its directory: a
# container does not see that a mounted file was replaced.
#
# For TLS, mount the directory of the certificate, set SLUICE_TLS_CERT and
# SLUICE_TLS_KEY, and publish port 8443. With SLUICE_DOMAIN, set SLUICE_TLS_PORT=8443,
# use -p 443:8443 and keep /data in a named volume. Either way, port 8787 then
# listens on loopback unless you set AEP_HOST.
#
# With --pull, the builder has the newest patch of its Go release, and so that
# release's security fixes. For a reproducible build, pin the builder instead:
#   --build-arg BUILDER=golang:1.27-bookworm@sha256:...

ARG BUILDER=toolchain

# The default builder is a stage, because Dependabot reads FROM but not ARG.
FROM --platform=${BUILDPLATFORM} golang:1.27-bookworm AS toolchain

# Go compiles for the target platform, so no emulator is needed.
FROM --platform=${BUILDPLATFORM} ${BUILDER} AS build
WORKDIR /src
# Use the builder's toolchain and exactly the versions in go.mod and go.sum.
ENV CGO_ENABLED=0 GOTOOLCHAIN=local GOFLAGS=-mod=readonly
COPY . .
# Without VERSION, the program has the version in its source.
ARG VERSION=
ARG COMMIT=
ARG TARGETARCH
# Go finds the profile cmd/sluice/default.pgo by itself.
RUN GOARCH=${TARGETARCH} go build -trimpath -buildvcs=false -ldflags "-s -X main.buildVersion=${VERSION} -X main.buildCommit=${COMMIT}" -o /sluice ./cmd/sluice && mkdir /data
RUN GOARCH=${TARGETARCH} .ci/packaging/licenses >THIRD_PARTY_LICENSES

FROM scratch
COPY --from=build /sluice /sluice
COPY --from=build /src/LICENSE /src/NOTICE /src/THIRD_PARTY_LICENSES /
# For wss:// and https:// peers. To trust a private authority too, mount its
# certificate as another file in /etc/ssl/certs.
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
# Mount a volume here that user 65532 can write. With a read-only root and no
# volume the relay starts only with SLUICE_SURFACES=aep, which stores nothing.
COPY --from=build --chown=65532:65532 /data /data
ENV SLUICE_DATA=/data
VOLUME /data
USER 65532:65532
EXPOSE 8787 8443
# A graceful shutdown takes up to 10 s, the default of "docker stop". With
# SLUICE_SHUTDOWN_DELAY or SLUICE_DRAIN give it more: docker stop -t 75.
STOPSIGNAL SIGTERM
# There is no HEALTHCHECK, because the image has no curl or shell. Probe
# /livez (alive) and /readyz (ready) on the admin listener, which needs
# SLUICE_ADMIN=:8788 to be reached from outside. Keep that port private.
ENTRYPOINT ["/sluice"]
CMD ["serve"]
