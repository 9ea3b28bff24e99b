using RaftCluster.Node.Http.OpenApi;
using static RaftCluster.Node.Http.OpenApi.Parameter;
using static RaftCluster.Node.Http.OpenApi.Schema;

namespace RaftCluster.Node.Features.Documents;

internal static class DocumentSpec
{
    public static EndpointSpec Open() =>
        new("openDocument", "Opens a Yjs document as a WebSocket, for y-websocket.")
        {
            Description =
                "On HTTP/2 the method is CONNECT. A browser offers the subprotocols raftcluster and bearer.TOKEN. To "
                + "reject a request, the node accepts the handshake and closes the socket with 4000 plus the "
                + "status.",
            Parameters =
            [
                InPath("table", Text, "A table with a leader and without columns."),
                InPath("name", Text, "The document: up to 700 bytes of UTF-8 without #. It may have slashes."),
                .. RequestHeaders.OfNode,
            ],
            Responses = [new(101, "The connection speaks y-websocket's protocol from here on.", null)],
        };
}
