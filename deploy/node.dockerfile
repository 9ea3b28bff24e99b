# The node and raftctl (docs/start/containers.md). A node's options are variables: docker run -e RAFT_NODE=n1 …
#
#   docker build -t raftcluster-node .                                in an unpacked release; takes its programs
#   docker build -f deploy/node.dockerfile -t raftcluster-node .      in the repository's root; compiles the programs
#
# BASE_IMAGE may be any image with a shell, glibc 2.34, libgcc and OpenSSL.
ARG BASE_IMAGE=mcr.microsoft.com/dotnet/runtime-deps:11.0
ARG SDK_IMAGE=mcr.microsoft.com/dotnet/sdk:11.0

FROM $SDK_IMAGE AS build
ARG TARGETARCH=amd64
RUN apt-get update && apt-get install -y --no-install-recommends gcc libc6-dev python3
WORKDIR /source
COPY . .
RUN rid=linux-$(echo "$TARGETARCH" | sed s/amd64/x64/) \
    && deploy/package --out /artifacts "$rid" && mv /artifacts/raftcluster-*-"$rid" /programs

# COPY keeps the modes that the user's umask gave the files, and only BuildKit knows COPY --chmod.
FROM $BASE_IMAGE AS readable
COPY --from=build /programs/raftcluster-node /programs/raftctl /programs/librocksdb.so \
    /programs/LICENSE /programs/THIRD-PARTY-NOTICES /readable/
RUN chmod -R u=rwX,go=rX /readable

FROM $BASE_IMAGE
COPY --from=readable /readable/ /usr/local/lib/raftcluster/
# A new volume gets the owner of the folder on which it is mounted.
RUN ln -s ../lib/raftcluster/raftcluster-node ../lib/raftcluster/raftctl /usr/local/bin/ \
    && mkdir -m 700 /data && mkdir /backups /mark && chown 1654:1654 /data /backups /mark
# The default base image's user 'app'. Kubernetes can tell only from a number that it is not root.
USER 1654:1654
VOLUME /data
EXPOSE 8001 7001
# With this address, a node needs certificates and tokens, or RAFT_INSECURE=true.
ENV RAFT_DATA=/data RAFT_LISTEN=0.0.0.0
# A damaged node heals also in a container without a restart policy.
ENV RAFT_RESTART_AFTER_DAMAGE=true
# Checks whether the process works, not whether it can serve: a restart does not bring missing nodes back.
HEALTHCHECK --interval=10s --timeout=6s --start-period=5m CMD ["raftcluster-node", "health"]
ENTRYPOINT ["raftcluster-node"]
