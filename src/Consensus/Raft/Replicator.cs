using System.Runtime.CompilerServices;
using DotNext.Net.Cluster.Consensus.Raft;
using RaftCluster.Node.Consensus.Log;

namespace RaftCluster.Node.Consensus.Raft;

/// <summary>
/// Replicates a leader's log outside the library's rounds, which wait for each other, and so would cost a long link
/// several round trips. It has a <see cref="Leadership"/> for as long as the library lets this node lead.
/// </summary>
/// <param name="raft">The library's node.</param>
/// <param name="persistent">Knows the term in which this node was elected.</param>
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
        var leadership = Current ?? throw new NotLeaderException();
        var index = await raft.AuditTrail.AppendAsync(entry, CancellationToken.None);
        leadership.Send();

        // The only voter gets no reply that would commit it.
        leadership.TryCommit();
        if (entry.Kind == LogEntryKind.Configuration)
        {
            // The new majority may have confirmed reads already.
            leadership.CompleteReads();
        }

        await raft.AuditTrail.WaitForApplyAsync(index, leadership.Ended);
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
            // The token is that of this term's leadership if the term is still the same afterwards.
            var ended = raft.ConsensusToken;
            if (_newest?.Term >= term || raft.Term != term)
            {
                return _newest is { HasEnded: false } begun ? begun : null;
            }

            _newest = leadership = create(term, ended);

            // The library cancels the token under its own lock, where no reader may continue.
            ended.UnsafeRegister(_ => ThreadPool.QueueUserWorkItem(_ => leadership.CompleteReads()), state: null);
        }

        leadership.AddStreams();
        return leadership;
    }
}
