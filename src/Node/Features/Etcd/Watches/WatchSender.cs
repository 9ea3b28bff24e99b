using Google.Protobuf;
using RaftCluster.Node.Api;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;

namespace RaftCluster.Node.Features.Etcd.Watches;

/// <summary>
/// Sends a watch's next events: in one message, or in fragments if the watch allows them. Not thread-safe.
/// </summary>
/// <param name="budget">Counts the memory of what is not sent yet.</param>
/// <param name="account">The account that is charged for the events; null for none.</param>
internal sealed class WatchSender(EtcdHeaders headers, IEtcdStream stream, ResponseMeter budget, CallerAccount? account)
{
    private readonly WatchEvents _events = new(budget);

    /// <summary>
    /// Sends the next batch of events. It ends on a revision boundary, because clients can't handle other messages
    /// between fragments.
    /// </summary>
    /// <returns>The result of the last read.</returns>
    public async ValueTask<WatchStep> SendAsync(Watch watch, CancellationToken stop)
    {
        try
        {
            WatchResponse? response = null;
            var size = 0L;
            WatchStep step;
            // A read may stop inside a large revision (IsInsideTransaction). The loop then reads on to its end.
            do
            {
                step = await _events.ReadAsync(watch, stop);
                foreach (var watchEvent in step.Events)
                {
                    // The extra byte is the field's tag. Without fragments the length is left at 0, so nothing is
                    // split.
                    var length = watch.AllowsFragments ? CodedOutputStream.ComputeMessageSize(watchEvent) + 1 : 0;
                    if (response is not null && size + length > EtcdLimits.MaxFragmentLength)
                    {
                        // The message is full. It is a fragment if its last revision continues in the next one.
                        var lastRevision = response.Events[^1].Kv.ModRevision;
                        response.Fragment = watchEvent.Kv.ModRevision == lastRevision;
                        response.Header = headers.At(lastRevision);
                        await WriteAsync(response);
                        response = null;
                        size = 0;
                    }

                    response ??= new WatchResponse { WatchId = watch.Id };
                    response.Events.Add(watchEvent);
                    size += length;
                }
            } while (watch.Cursor.IsInsideTransaction && !IsCompacted(step));

            if (response is not null && !IsCompacted(step))
            {
                // The header names the last revision that was read completely.
                response.Header = headers.At(watch.Cursor.Next - 1);
                await WriteAsync(response);
            }

            return step;
        }
        finally
        {
            budget.Release();
        }
    }

    /// <summary>Whether the watch can't continue. The caller then cancels it as compacted.</summary>
    private static bool IsCompacted(WatchStep step) => step.Compacted != 0;

    private ValueTask WriteAsync(WatchResponse response)
    {
        account?.Charge(Limit.ReadBytes, response.CalculateSize());
        return stream.WriteAsync(response);
    }
}
