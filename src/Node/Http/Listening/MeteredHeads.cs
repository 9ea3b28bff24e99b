using System.Buffers;
using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;
using RaftCluster.Node.Platform.Connections;

namespace RaftCluster.Node.Http.Listening;

/// <summary>
/// Sits between the socket and Kestrel (the server) on an HTTP/1.1 connection, and charges the memory budget for a long
/// request line or long headers, until their request ends. If the budget is used up, the connection is closed, because
/// there is no request to reject yet.
/// </summary>
internal sealed class MeteredHeads(PipeReader input, TrackedConnection connection) : MeteredInput(input)
{
    /// <summary>
    /// Kestrel's limit for headers. If it consumes more between two requests, it is discarding an unread body, which
    /// needs no memory.
    /// </summary>
    private const int MaxHeadersLength = 32 << 10;

    // The connection's count of requests when the two numbers below were last reset.
    private long _requests;

    // The bytes of the head that the server has parsed, and the longest incomplete line that it has had to buffer.
    private long _consumed;
    private long _longestLine;

    /// <summary>
    /// Called before each read: reserves memory for the head (request line and headers) that has arrived so far.
    /// </summary>
    protected override ValueTask ReserveAsync()
    {
        // While a request runs, the incoming bytes are not its head.
        if (connection.IsBusy)
        {
            return default;
        }

        if (_requests != connection.Requests)
        {
            // A request has run since the last check, so a new head starts.
            _requests = connection.Requests;
            _consumed = 0;
            _longestLine = 0;
        }

        // The server keeps the head as UTF-16, which doubles its size. The fixed charge for a connection already covers
        // the first UnchargedBytes.
        var bytes = 2 * (_longestLine + Math.Min(_consumed, MaxHeadersLength));
        if (connection.Input?.TryResize(Math.Max(0, bytes - UnreadBytes.UnchargedBytes)) == false)
        {
            connection.Abort(
                new ConnectionAbortedException("the node has no memory left for a request with large headers")
            );
        }

        return default;
    }

    /// <summary>
    /// Records what the server has consumed. It consumes only complete lines, so <paramref name="left"/> is the length
    /// of an incomplete one.
    /// </summary>
    protected override void Count(in ReadOnlySequence<byte> consumed, long left)
    {
        _consumed += consumed.Length;
        _longestLine = Math.Max(_longestLine, left);
    }
}
