using Google.Protobuf;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;

namespace RaftCluster.Node.Features.Etcd.Watches;

/// <summary>
/// Sends a watch's next events: in one message, or in fragments if the watch allows them. Not thread-safe.
/// </summary>
/// <param name="headers">Creates response headers.</param>
/// <param name="stream">The client.</param>
/// <param name="budget">Counts the memory of what is not sent yet.</param>
internal sealed class WatchSender(EtcdHeaders headers, IEtcdStream stream, ResponseMeter budget)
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
            WatchResponse? answer = null;
            var size = 0L;
            WatchStep step;
            do
            {
                step = await _events.ReadAsync(watch, stop);
                foreach (var made in step.Events)
                {
                    var length = watch.MaySplit ? CodedOutputStream.ComputeMessageSize(made) + 1 : 0;
                    if (answer is not null && size + length > EtcdLimits.LongestFragment)
                    {
                        answer.Fragment = made.Kv.ModRevision == answer.Events[^1].Kv.ModRevision;
                        answer.Header = headers.At(answer.Events[^1].Kv.ModRevision);
                        await stream.WriteAsync(answer);
                        answer = null;
size = 0;
                    }

                    (answer ??= new WatchResponse { WatchId = watch.Id }).Events.Add(made);
                    size += length;
                }
            }
            while (watch.Cursor.IsInside && step.Compacted == 0);

            if (answer is not null && step.Compacted == 0)
            {
                answer.Header = headers.At(watch.Cursor.Next - 1);
                await stream.WriteAsync(answer);
            }

            return step;
        }
        finally
        {
            budget.Release();
        }
    }
}
