using System.Collections.Concurrent;
using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Detects a rollback of this node's folder with the help of a few other members, the witnesses. Each remembers how far
/// this replica has written (its <see cref="FolderMark"/>), and sends that back in every frame (a batch of requests or
/// responses), where <see cref="FolderGuard"/> checks it. The node contacts them after its start (the greeting), and
/// keeps them informed of its writes.
/// </summary>
internal sealed class Witnesses(
    string self,
    LocalReplicaManager local,
    Gossip gossip,
    ReplicaPeers peers,
    TimeProvider time
)
{
    private const int MaxWitnesses = 4;

    /// <summary>A node that reaches no witness serves its own rows after this long.</summary>
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(1);

    private readonly TaskCompletionSource _greeted = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>For each witness that has responded since the start, the last mark that it was sent.</summary>
    private readonly ConcurrentDictionary<string, FolderMark> _sentMarks = new(StringComparer.Ordinal);
    private volatile bool _haveAllResponded;

    /// <summary>
    /// Whether the folder is older than this process, and some witness has not responded since the start. That witness
    /// may be the only one that knows of a write that the folder has lost.
    /// </summary>
    public bool MayBeRolledBack
    {
        get
        {
            if (!_haveAllResponded && WitnessNodes.All(_sentMarks.ContainsKey))
            {
                _haveAllResponded = true;
            }

            return !_haveAllResponded && gossip.WasStored;
        }
    }

    /// <summary>The witnesses that may not know this replica's current mark.</summary>
    public IEnumerable<string> OutdatedWitnesses =>
        WitnessNodes.Where(node => _sentMarks.GetValueOrDefault(node) != local.Open().Mark);

    /// <summary>The witnesses: the first other members, voters first.</summary>
    private IEnumerable<string> WitnessNodes => gossip.Members.Where(node => node != self).Take(MaxWitnesses);

    /// <summary>
    /// Delays a request until a folder from before the start was checked by a witness, or none is reachable.
    /// </summary>
    public async ValueTask WaitForGreetingAsync(CancellationToken cancellation)
    {
        // Unconfirmed: no other replica's frame has arrived since the start. Former history: the folder is from before
        // a recovery, and only another member can say which of its tables remain.
        if (!_greeted.Task.IsCompleted && (gossip.IsUnconfirmed || gossip.FormerHistory is not null))
        {
            await _greeted
                .Task.WaitAsync(_timeout, time, cancellation)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            // After one timeout, later requests don't wait again.
            if (!cancellation.IsCancellationRequested)
            {
                _greeted.TrySetResult();
            }
        }
    }

    /// <summary>
    /// Exchanges marks with all witnesses. It returns once the first has responded or all have failed, and releases the
    /// waiting requests.
    /// </summary>
    public async Task GreetAsync(CancellationToken stop)
    {
        await foreach (
            var exchange in Task.WhenEach(WitnessNodes.Select(node => ExchangeMarksAsync(node, stop)))
                .ConfigureAwait(false)
        )
        {
            if (await exchange.ConfigureAwait(false))
            {
                break;
            }
        }

        // A folder from before a recovery must first be adopted, which drops the tables that the recovered cluster
        // lacks. Requests keep waiting until the greeting that follows that.
        if (gossip.FormerHistory is null)
        {
            _greeted.TrySetResult();
        }
    }

    /// <summary>Exchanges marks with one witness.</summary>
    /// <returns>Whether it has responded.</returns>
    public async Task<bool> ExchangeMarksAsync(string node, CancellationToken stop)
    {
        // The request is only a pretext for exchanging a frame, whose prefix carries the marks. No table has the id 0,
        // so nodes of every version reject the read at once.
        var mark = local.Open().Mark;
        var response = await peers
            .RequestAsync(node, ReplicaRequest.ForTable(ReplicaRequestKind.Read, table: 0), PeerChannel.CopyComparisons)
            .WaitAsync(stop)
            .ConfigureAwait(false);
        if (response is not null)
        {
            _sentMarks[node] = mark;
        }

        return response is not null;
    }
}
