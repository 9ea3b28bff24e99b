using System.Collections.Concurrent;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Leaderless;

/// <summary>
/// The members that remember how far this replica has written, and so can tell it that its folder was set back. The
/// node greets them after its start, and tells them of its writes.
/// </summary>
internal sealed class Witnesses(string self, OwnCopy own, Gossip gossip, CopyPeers peers, TimeProvider time)
{
    private const int MaxCount = 4;

    /// <summary>A node that reaches nobody serves its own rows after so long.</summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(1);

    private readonly TaskCompletionSource _greeted = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly ConcurrentDictionary<string, FolderMark> _told = new(StringComparer.Ordinal);
    private volatile bool _haveAllAnswered;

    /// <summary>
    /// Whether the folder is older than this process, and a witness has not answered since the start. That witness may
    /// be the only one with a write that the folder has lost.
    /// </summary>
    public bool MayBeSetBack
    {
        get
        {
            if (!_haveAllAnswered && All.All(_told.ContainsKey))
            {
                _haveAllAnswered = true;
            }

            return !_haveAllAnswered && gossip.WasStored;
        }
    }

    /// <summary>Those that may not know this replica's mark.</summary>
    public IEnumerable<string> Untold => All.Where(node => _told.GetValueOrDefault(node) != own.Open().Mark);

    /// <summary>The voters come first.</summary>
    private IEnumerable<string> All => gossip.Members.Where(node => node != self).Take(MaxCount);

    /// <summary>
    /// Holds a request back until a folder from before the start has met a witness, or none is within reach.
    /// </summary>
    public async ValueTask AwaitGreetingAsync(CancellationToken cancellation)
    {
        if (!_greeted.Task.IsCompleted && (gossip.IsUnconfirmed || gossip.FormerHistory is not null))
        {
            await _greeted.Task.WaitAsync(_timeout, time, cancellation)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!cancellation.IsCancellationRequested)
            {
                _greeted.TrySetResult();
            }
        }
    }

    /// <summary>Exchanges marks with all of them, until the first has answered.</summary>
    public async Task GreetAsync(CancellationToken stop)
    {
        await foreach (var told in Task.WhenEach(All.Select(node => TellAsync(node, stop))).ConfigureAwait(false))
        {
            if (await told.ConfigureAwait(false))
            {
                break;
            }
        }

        if (gossip.FormerHistory is null)
        {
            _greeted.TrySetResult();
        }
    }

    /// <summary>Exchanges marks with one of them.</summary>
    /// <returns>Whether it has answered.</returns>
    public async Task<bool> TellAsync(string node, CancellationToken stop)
    {
        // Every version rejects a read of table 0 at once. The head of the frame is what matters.
        var mark = own.Open().Mark;
        var answer = await peers.AskAsync(node, CopyRequest.About(CopyQuestion.Read, 0), PeerChannel.CopyComparisons)
            .WaitAsync(stop).ConfigureAwait(false);
        if (answer is not null)
        {
            _told[node] = mark;
        }

        return answer is not null;
    }
}
