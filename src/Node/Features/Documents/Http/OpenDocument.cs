using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Http;
using RaftCluster.Node.Http.Access;

namespace RaftCluster.Node.Features.Documents;

/// <summary><c>/v1/documents/{table}/{name}</c>: a WebSocket that speaks y-websocket's protocol.</summary>
internal static class OpenDocument
{
    public const string Root = "/v1/documents/";

    /// <summary>Records the table and the document's name from a path that starts with <see cref="Root"/>.</summary>
    public static void ParsePath(Call call)
    {
        var path = call.Target.Path;
        var end = path.IndexOf('/', Root.Length);
        var hasName = end >= 0;
        call.SetPathParts(
            table: hasName ? path[Root.Length..end] : path[Root.Length..],
            keyStart: hasName ? end + 1 : path.Length
        );
    }

    /// <summary>
    /// Serves the editor until its socket closes. A document's room is always on the leader, so any other node relays
    /// the socket there.
    /// </summary>
    public static async ValueTask RespondAsync(Call call)
    {
        var credentials = HttpCredentials.Of(call.Request, call.Api.Options.Security);
        if (Read(call, credentials, out var name, out var editor) is { } problem)
        {
            await call.RejectAsync(problem);
            return;
        }

        try
        {
            var location = await DocumentRequests.FindRoomAsync(call, name);
            await (
                location switch
                {
                    { Rejection: { } rejection } => call.RejectAsync(rejection),
                    { Leader: { } leader } => ProxyToLeaderAsync(call, credentials, leader),
                    var here => ServeAsync(call, name, editor, here.Term),
                }
            );
            if (location.Rejection is null)
            {
                await DocumentRequests.ChargeLoadAsync(call, name);
            }
        }
        finally
        {
            // Release the slot that Read has acquired.
            call.Api.Feeds.Leave();
        }
    }

    /// <summary>
    /// Validates and authorizes the request, and then acquires a slot for it, because editors count toward the node's
    /// limit on change feed readers. Returns the error, or null if the slot was acquired.
    /// </summary>
    private static Problem? Read(Call call, Credentials credentials, out DocumentName name, out Editor editor)
    {
        name = null!;
        editor = null!;
        return TablePath.Read(call, out var table)
            ?? DocumentRequests.ReadName(table, PercentEncoding.Decode(call.KeyText), out name)
            ?? DocumentRequests.Admit(call, credentials, name, out editor)
            ?? call.Query.RejectUnknown()
            ?? CheckHandshake(call)
            ?? FeedQuery.Enter(call.Api.Feeds);
    }

    private static Problem? CheckHandshake(Call call) =>
        call.IsSocket
            ? BrowserGuard.RejectSocket(call.Request, call.Api.Options.HttpHosts)
            : Problem.Malformed("Upgrade", "a document requires a WebSocket connection: open it with y-websocket");

    private static async ValueTask ServeAsync(Call call, DocumentName name, Editor editor, long term)
    {
        using var socket = await EditorSocket.AcceptAsync(call);
        var room = await call.Api.Get<Rooms>().JoinAsync(name, editor, term);
        await new EditorSession(call, socket, room, editor, name).RunAsync();
    }

    private static async ValueTask ProxyToLeaderAsync(Call call, Credentials credentials, Member leader)
    {
        using var socketReservation = call.Api.Budgets.ForwardingSockets.TryReserve(1, call.BudgetOwner);
        if (socketReservation is null)
        {
            await call.RejectAsync(
                new Problem(ProblemCode.Overloaded, "this node has no free socket to the leader") { Retryable = true }
            );
            return;
        }

        var (opened, rejection) = await call.Api.Forwarder.OpenSocketAsync(call, leader, credentials);
        using var toLeader = opened;
        if (toLeader is null)
        {
            await call.RejectAsync(rejection!);
            return;
        }

        using var socket = await EditorSocket.AcceptAsync(call);
        await new LeaderPipe(call, socket, toLeader, leader).RunAsync();
    }
}
