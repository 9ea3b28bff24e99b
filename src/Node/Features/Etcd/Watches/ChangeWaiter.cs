using System.Threading.Channels;
using RaftCluster.Node.Core.Changes;
using RaftCluster.Node.Features.Etcd.Messages;
using RaftCluster.Node.Features.Etcd.Wire;

namespace RaftCluster.Node.Features.Etcd.Watches;

/// <summary>An internal watch, with which locks and elections wait for changes of some keys.</summary>
internal sealed class ChangeWaiter : IDisposable
{
    private readonly ChangeHub _hub;
    private readonly ResponseMeter? _budget;
    private readonly WatchEvents _events;
    private readonly Watch _watch;

    // Holds at most one wake-up, so that a change between a read and the next wait is not missed.
    private readonly Channel<bool> _signal = Channel.CreateBounded<bool>(
        new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropWrite }
    );

    /// <param name="keys">Which keys, and which changes.</param>
    /// <param name="next">The first revision that is of interest.</param>
    /// <param name="budget">
    /// Counts the changes' memory until the next call of <see cref="NextAsync"/>; null if they have no values.
    /// </param>
    public ChangeWaiter(ChangeHub hub, WatchCreateRequest keys, long next, ResponseMeter? budget = null)
    {
        _hub = hub;
        _budget = budget;
        _events = new WatchEvents(budget);
        _watch = new Watch(hub, id: 0, keys, next, wake: _ => _signal.Writer.TryWrite(true));
    }

    /// <summary>Waits for changes.</summary>
    /// <returns>The next events; empty if the history that they are in was compacted, or if the node stops.</returns>
    public async ValueTask<List<Event>> NextAsync(CancellationToken stop)
    {
        _budget?.Release();
        while (!_hub.IsStopping)
        {
            var step = await _events.ReadAsync(_watch, stop);
            // Compacted is 0 unless the history that the watch needs is gone.
            if (step.Compacted > 0 || step.Events.Count > 0)
            {
                return step.Events;
            }

            if (step.Rejection is not null)
            {
                // The next events got no memory, which happens only with a budget. Wait for some, and read again.
                await _budget!.WaitAsync(stop);
            }
            else if (!step.HasMore)
            {
                await _signal.Reader.ReadAsync(stop);
            }
        }

        return [];
    }

    public void Dispose() => _watch.Dispose();
}
