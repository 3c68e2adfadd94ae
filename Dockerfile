# One member of Quorate. Any image with Node 20.19+ and npm on a glibc can be the base, if its `node` is a single file, as in
# Node's own images. Where no registry can be reached, scripts/base-image.sh makes one.
ARG BASE_IMAGE=node:24-slim

FROM ${BASE_IMAGE} AS build
WORKDIR /quorate
COPY package.json package-lock.json ./
RUN npm ci --no-audit --no-fund
COPY . .
ARG QUORATE_COMMIT
RUN export QUORATE_COMMIT="${QUORATE_COMMIT:-$(sh scripts/build/head-commit.sh)}" && \
    npm run build && node scripts/build/executable.mjs /image/usr/local/bin
# The other names are hard links, because `docker cp` copies a symbolic link instead of the program. With native/ next to it,
# the program unpacks nothing. Files keep the mode that they had in the clone, which may be for their owner only.
WORKDIR /image
RUN for name in etcd etcdctl etcdutl; do ln usr/local/bin/quorate "usr/local/bin/$name" || exit 1; done && \
    mkdir -p quorate/bin && ln -s /usr/local/bin/quorate quorate/bin/ && cp /quorate/bin/container.sh quorate/bin/ && \
    cp /quorate/LICENSE quorate/ && mv usr/local/bin/LICENSES.txt usr/local/bin/*.cdx.json quorate/ && \
    chmod -R a+rX,go-w . && chmod a+x quorate/bin/container.sh

# The base without Node. It has a shell and the usual tools for scripts, and exactly the libraries that the executable needs.
FROM ${BASE_IMAGE} AS system
RUN node=$(readlink -f "$(command -v node)") && prefix=${node%/bin/*} && rm -rf "$node" /opt/yarn-* && cd "$prefix" && \
    rm -rf bin/node bin/nodejs bin/npm bin/npx bin/corepack bin/yarn bin/yarnpkg bin/docker-entrypoint.sh \
      lib/node_modules include/node share/doc/node share/man/man1/node.1 CHANGELOG.md LICENSE README.md

# Deleted files would stay in the layers of the base, so the image starts from a copy.
FROM scratch
COPY --from=system / /
ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin QUORATE_IN_IMAGE=true
# A fresh volume takes over mode and owner of the directory it is mounted on. So there is one for each place where files that
# were written for etcd's image keep the data, and /join for the token of docker-compose.yml. By number, so that every base will do.
# Another user must be able to see that /data is unused, and to reach a volume that is mounted below one of these directories.
RUN for directory in /data /join /default.etcd /etcd /etcd-data /etcd_data /var/etcd /var/etcd/data /var/lib/etcd \
      /bitnami/etcd /bitnami/etcd/data; do \
      mkdir -p "$directory" && chmod 0700 "$directory" && chown 1000:1000 "$directory" || exit 1; \
    done && chmod 0711 /data /var/etcd /var/lib/etcd /bitnami/etcd
COPY --from=build /image /
ARG QUORATE_COMMIT
LABEL org.opencontainers.image.title="Quorate" \
      org.opencontainers.image.description="A strongly consistent key-value store that speaks etcd's v3 API" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="0.9.0" \
      org.opencontainers.image.revision="${QUORATE_COMMIT}"
USER 1000:1000
WORKDIR /data
VOLUME /data
EXPOSE 2379 2380
# Healthy: this member reaches a quorum (a linearizable read). A long log takes its time to be read at a start.
HEALTHCHECK --interval=5s --timeout=10s --start-period=300s --retries=3 \
  CMD ["etcdctl", "endpoint", "health", "--local"]
STOPSIGNAL SIGTERM
# The script replaces its shell by the member, so that SIGTERM reaches the member, which hands its leadership over.
ENTRYPOINT ["/quorate/bin/container.sh"]
