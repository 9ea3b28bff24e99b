using Google.Protobuf;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Platform.Budgets;

namespace RaftCluster.Node.Features.Etcd.Watches;

/// <content>
/// A watch stream is one call of etcd's <c>Watch</c> method, and carries any number of watches. This part is the task
/// that receives the client's requests. It puts them into the bounded queue <c>_requests</c>, from which another task,
/// the serving task, handles them.
/// </content>
internal sealed partial class WatchStream
{
    /// <summary>Drops unknown fields, because requests wait in a queue and no budget counts those fields.</summary>
    private static readonly MessageParser<WatchRequest> _parser = WatchRequest.Parser.WithDiscardUnknownFields(true);

    /// <summary>Queues the client's requests for the serving task, and wakes that task after each.</summary>
    private async Task ReceiveAsync(CancellationToken end)
    {
        try
        {
            while (true)
            {
                // Wait for space before reading, so that the queue always accepts a request whose memory is reserved.
                _ = await _requests.Writer.WaitToWriteAsync(end);
                var (request, error) = await stream.ReadAsync(_parser, end);
                if (request is null)
                {
                    // Without an error, the client has only finished sending, and its watches continue. An error makes
                    // the serving task end the stream.
                    _receiveError = error;
                    Wake();
                    return;
                }

                _ = _requests.Writer.TryWrite(Reserve(request));
                Wake();
            }
        }
        catch (Exception left)
            when (left
                    is IOException
                        or OperationCanceledException
                        or Microsoft.AspNetCore.Connections.ConnectionAbortedException
            )
        {
            // The serving task notices the end by itself.
        }
    }

    /// <summary>
    /// Reserves a new watch's memory as its request arrives. If there is none, an empty request is queued instead, so
    /// that its keys hold no memory. The serving task rejects a create request that has no reservation.
    /// </summary>
    private Received Reserve(WatchRequest request)
    {
        if (request.CreateRequest is not { } create)
        {
            return new Received(request, Memory: null);
        }

        var memory = api.Budgets.Watches.TryReserve(
            Watch.CostOf(create),
            call.BudgetOwner ?? call.Http.Http.Connection.Id
        );
        return new Received(memory is null ? new WatchRequest { CreateRequest = new() } : request, memory);
    }

    /// <summary>A request, and the memory of the watch that it creates.</summary>
    private readonly record struct Received(WatchRequest Request, Reservation? Memory);
}
