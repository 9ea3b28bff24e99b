using System.Runtime.CompilerServices;
using DotNext.Net.Cluster.Consensus.Raft;
using RaftCluster.Node.Consensus.Log;

namespace RaftCluster.Node.Consensus.Raft;

/// <summary>
/// Replicates a leader's log, in place of the Raft library (DotNext). The library replicates in rounds, each of which
/// waits for the one before, so a write to distant members would take several round trips. Its rounds therefore only
/// trigger the heartbeats (<see cref="OnRound"/>). The work is done by a <see cref="Leadership"/>, which this class
/// creates for each term in which the library lets this node lead.
/// </summary>
/// <param name="create">Creates the leadership of a term, with the token that ends it.</param>
internal sealed class Replicator(
    RaftNode raft,
    PersistentLog persistent,
    Func<long, CancellationToken, Leadership> create
)
{
    private readonly Lock _gate = new();
    private volatile Leadership? _newest;

    /// <summary>This node's leadership, which begins at its first use; null when it does not lead.</summary>
    public Leadership? Current => _newest is { HasEnded: false } leadership ? leadership : Begin();

    /// <inheritdoc cref="Leadership.RoundTrip"/>
    public TimeSpan RoundTrip => _newest?.RoundTrip ?? TimeSpan.Zero;

    /// <summary>Appends an entry, and waits until the entry at its index is applied.</summary>
    /// <exception cref="NotLeaderException">This node does not lead, and has appended nothing.</exception>
    /// <exception cref="OperationCanceledException">It has stepped down after it had appended the entry.</exception>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    public async ValueTask ReplicateAsync(ProposedEntry entry)
    {
        var leadership = await SendAsync(entry);
        await raft.AuditTrail.WaitForApplyAsync(entry.Index, leadership.Ended);
    }

    /// <summary>Appends an entry, and starts to replicate it.</summary>
    /// <exception cref="NotLeaderException">This node does not lead, and has appended nothing.</exception>
    public async ValueTask<Leadership> SendAsync(ProposedEntry entry)
    {
        var leadership = Current ?? throw new NotLeaderException();
        _ = await raft.AuditTrail.AppendAsync(entry, CancellationToken.None);
        leadership.Send();

        // Usually a reply triggers the commit. If this node is the only voter, none will come.
        leadership.TryCommit();
        if (entry.Kind == LogEntryKind.Configuration)
        {
            // The voters have changed, and a majority of the new ones may have confirmed the waiting reads already.
            leadership.CompleteReads();
        }

        return leadership;
    }

    /// <summary>Called in each of the library's rounds for each other voter, whose heartbeat is then due.</summary>
    /// <returns>Whether the voter responds. The library steps down when a majority does not.</returns>
    public bool OnRound(PeerMember voter)
    {
        if (Current is not { } leadership)
        {
            return false;
        }

        if (voter.StreamIn(leadership.Term) is null)
        {
            leadership.AddStreams();
        }

        return voter.StreamIn(leadership.Term)?.OnHeartbeatDue() ?? true;
    }

    /// <summary>
    /// Creates the leadership of the current term, unless it exists. Null if this node does not lead.
    /// </summary>
    private Leadership? Begin()
    {
        var term = persistent.LeaderTerm;
        if (!raft.IsLeading)
        {
            return null;
        }

        Leadership leadership;
        lock (_gate)
        {
            // Read the token before checking the term. If the term is unchanged, the token belongs to this leadership,
            // and not to a later one.
            var ended = raft.ConsensusToken;
            if (_newest?.Term >= term || raft.Term != term)
            {
                return _newest is { HasEnded: false } begun ? begun : null;
            }

            _newest = leadership = create(term, ended);

            // Fail the waiting reads when the leadership ends. Do it on the thread pool, because the library cancels
            // the token under its own lock, and the readers' code must not run there.
            ended.UnsafeRegister(_ => ThreadPool.QueueUserWorkItem(_ => leadership.CompleteReads()), state: null);
        }

        leadership.AddStreams();
        return leadership;
    }
}
