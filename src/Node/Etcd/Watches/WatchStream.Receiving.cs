using Google.Protobuf;
using RaftCluster.Node.Budgets;
using RaftCluster.Node.Etcd.Messages;

namespace RaftCluster.Node.Etcd.Watches;

/// <content>The task that reads what the client asks for.</content>
internal sealed partial class WatchStream
{
    /// <summary>Requests wait in a queue, so they must not keep what no budget counts.</summary>
    private static readonly MessageParser<WatchRequest> _parser = WatchRequest.Parser.WithDiscardUnknownFields(true);

    private async Task ReceiveAsync(CancellationToken end)
    {
        try
        {
            while (true)
            {
                // Before the read, so that the queue always takes what was reserved for.
                _ = await _requests.Writer.WaitToWriteAsync(end);
                var (request, fault) = await stream.ReadAsync(_parser, end);
                if (request is null)
                {
                    // A client that sends no more may still listen.
                    _fault = fault;
                    Wake();
                    return;
                }

                _ = _requests.Writer.TryWrite(Reserve(request));
                Wake();
            }
        }
        catch (Exception left) when (left is IOException or OperationCanceledException
            or Microsoft.AspNetCore.Connections.ConnectionAbortedException)
        {
            // The other task learns of it by itself.
        }
    }

    /// <summary>
    /// Reserves a new watch's memory as its request arrives. One that gets none loses its keys at once.
    /// </summary>
    private Received Reserve(WatchRequest request)
    {
        if (request.CreateRequest is not { } create)
        {
            return new Received(request, null);
        }

        var memory = api.Budgets.Watches.TryReserve(
            Watch.CostOf(create), call.BudgetOwner ?? call.Http.Http.Connection.Id);
        return new Received(memory is null ? new WatchRequest { CreateRequest = new() } : request, memory);
    }

    /// <summary>A request, and the memory of the watch that it creates.</summary>
    private readonly record struct Received(WatchRequest Request, Reservation? Memory);
}
