using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Http;
using RaftCluster.Node.Http.Access;
using RaftCluster.Node.Operations.Metrics;
using static RaftCluster.Node.Http.RouteVerb;

namespace RaftCluster.Node.Features.Documents;

/// <summary>
/// Registers the feature of documents, which several users edit together with the library Yjs. Each editor connects by
/// a WebSocket. The leader has one room for each open document, which stores the edits and relays them to the others.
/// </summary>
internal sealed class DocumentsFeature : IFeature, IWebSocketEndpoint
{
    private static readonly Route _document = new(
        "/v1/documents/{table}/{name}",
        // Open marks a request that may stay open for long. The kind Plain exempts the handshake from the token's
        // limits on bytes, because the socket's messages are charged one by one.
        Open(GetWithoutHead(OpenDocument.RespondAsync, DocumentSpec.Open)) with
        {
            Kind = RequestKind.Plain,
        }
    )
    {
        RightToRead = Permissions.Read,
        CheckScope = EarlyRejection.CheckTable,
        IsEndless = true,
        StaysAtSite = true,
    };

    private readonly BackgroundLoops _loops = new();
    private Rooms _rooms = null!;

    public IReadOnlyList<Route> Routes => [_document];

    public IReadOnlyList<SeriesDefinition> Series => DocumentSeries.All;

    public void Register(HttpServices node, ILoggerFactory logging)
    {
        _rooms = new Rooms(node.Feeds, new RoomHost(node), node.Budgets);
        node.Add(_rooms);
        node.WebSockets = this;

        // The leader deletes the rows that another site wrote to a removed document.
        _loops.StartWhileLeading(
            "removed documents",
            node.Consensus,
            (_, leadershipEnded) => new RemovedDocuments(node).RunAsync(leadershipEnded),
            node.Consensus.Fail
        );

        var metrics = node.Diagnosis.Metrics;
        metrics.Add(metrics.Define(Series), new DocumentsCollector(_rooms));
    }

    /// <summary>Claims the requests under the documents' path, which no route of the core matches.</summary>
    public Route? FindRoute(Call call)
    {
        if (!IsForDocument(call))
        {
            return null;
        }

        OpenDocument.ParsePath(call);
        return _document;
    }

    /// <summary>
    /// Whether a request is a document's WebSocket handshake. A browser hides the status of a failed handshake from the
    /// page, so such a request is rejected through <see cref="RejectAsync"/>.
    /// </summary>
    public bool Recognize(Call call) => IsForDocument(call) && WebSocketConnections.Recognize(call.Http);

    /// <summary>Accepts the handshake, and closes the socket with the problem's close code.</summary>
    public ValueTask RejectAsync(Call call, Problem problem) => EditorSocket.RejectAsync(call, problem);

    public void BeginStop() => BackgroundTasks.StartJob("closing of rooms", _rooms.StopAsync);

    public async ValueTask DisposeAsync()
    {
        await _loops.DisposeAsync();
        await _rooms.DisposeAsync();
    }

    private static bool IsForDocument(Call call) =>
        call.Target.Path.StartsWith(OpenDocument.Root, StringComparison.Ordinal);
}
