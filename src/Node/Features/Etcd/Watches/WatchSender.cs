using Google.Protobuf;
using RaftCluster.Node.Api;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;

namespace RaftCluster.Node.Features.Etcd.Watches;

/// <summary>
/// Sends a watch's next events: in one message, or in fragments if the watch allows them. Not thread-safe.
/// </summary>
/// <param name="headers">Creates response headers.</param>
/// <param name="stream">The client.</param>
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
            do
            {
                step = await _events.ReadAsync(watch, stop);
                foreach (var watchEvent in step.Events)
                {
                    // The extra byte is the field's tag. Without fragments, no length counts, so nothing is split.
                    var length = watch.AllowsFragments ? CodedOutputStream.ComputeMessageSize(watchEvent) + 1 : 0;
                    if (response is not null && size + length > EtcdLimits.MaxFragmentLength)
                    {
                        // The message is full. It is a fragment if its last revision continues in the next one.
                        response.Fragment = watchEvent.Kv.ModRevision == response.Events[^1].Kv.ModRevision;
                        response.Header = headers.At(response.Events[^1].Kv.ModRevision);
                        await WriteAsync(response);
                        response = null;
                        size = 0;
                    }

                    response ??= new WatchResponse { WatchId = watch.Id };
                    response.Events.Add(watchEvent);
                    size += length;
                }
            } while (watch.Cursor.IsInsideTransaction && !MustEnd(step));

            if (response is not null && !MustEnd(step))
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
    private static bool MustEnd(WatchStep step) => step.Compacted != 0;

    private ValueTask WriteAsync(WatchResponse response)
    {
        account?.Charge(Limit.ReadBytes, response.CalculateSize());
        return stream.WriteAsync(response);
    }
}
