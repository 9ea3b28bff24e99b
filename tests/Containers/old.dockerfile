# The image with the node of an earlier release, which is the build context.
FROM localhost/raftcluster-node:test
COPY . /usr/local/lib/raftcluster/
