using Google.Protobuf;
using RaftCluster.Node.Etcd.Messages;
using RaftCluster.Node.Etcd.Wire;

namespace RaftCluster.Node.Etcd.Watches;

/// <summary>Sends a watch its next events: in one message, or in fragments if it takes those. For one task.</summary>
/// <param name="headers">Makes the messages' headers.</param>
/// <param name="stream">The client.</param>
/// <param name="budget">Counts the memory of what is not sent yet.</param>
internal sealed class WatchSender(EtcdHeaders headers, IEtcdStream stream, ResponseMeter budget)
{
    private readonly WatchEvents _events = new(budget);

    /// <summary>
    /// Sends a slice. It ends with a whole revision: clients can't take other messages between fragments.
    /// </summary>
    /// <returns>What was read last.</returns>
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
                        (answer, size) = (null, 0);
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
