# The image with the node of the last release, which is the build context.
FROM localhost/raftcluster-node:test
COPY . /usr/local/lib/raftcluster/
