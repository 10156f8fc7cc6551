# Build from the repository root:
#   docker build -f deploy/containers/Dockerfile --build-arg GSLB_COMMIT=$(git rev-parse HEAD) -t gslb .
FROM docker.io/library/rust:1.100-trixie AS build
WORKDIR /src
COPY . .
# The build context has no Git repository. Without this argument, the binary shows its version but no commit.
ARG GSLB_COMMIT
# Link statically, so that the image needs no libraries. With --target, proc macros and build scripts stay dynamic.
RUN target="$(rustc --print host-tuple)" \
    && RUSTFLAGS="-C target-feature=+crt-static" cargo build --locked --profile packaged --target "$target" -p gslb-node --bin gslb-node \
    && install -D "target/$target/packaged/gslb-node" /image/usr/bin/gslb-node
# HTTPS probes need the public CA certificates.
RUN ln -s gslb-node /image/usr/bin/gslbctl \
    && install -D -m 644 /etc/ssl/certs/ca-certificates.crt /image/etc/ssl/certs/ca-certificates.crt \
    && install -D -m 644 -t /image/usr/share/doc/gslb LICENSE-APACHE LICENSE-MIT NOTICE
# The demo keeps its files in /tmp/gslb-demo. The link makes the demo the default context of gslbctl.
RUN install -d -m 1777 /image/tmp \
    && install -d /image/.config /volume \
    && ln -s /tmp/gslb-demo /image/.config/gslb

FROM scratch
COPY --from=build /image /
# A new named volume gets the owner of this empty directory.
COPY --from=build --chown=65532:65532 /volume /var/lib/gslb
ENV PATH=/usr/bin
USER 65532:65532
EXPOSE 53/udp 53/tcp 8053/tcp 8054/tcp
ENTRYPOINT ["gslb-node"]
CMD ["--config", "/var/lib/gslb/node.toml"]
HEALTHCHECK --interval=10s --timeout=5s --start-period=30s CMD ["gslb-node", "ready", "--config", "/var/lib/gslb/node.toml"]
