using RaftCluster.Node.Consensus.CatchUp;
using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Raft;

namespace RaftCluster.Node.Consensus.Members;

/// <summary>
/// Implements <see cref="IReplicaNodes"/>: the replicas of tables without a leader are on the voters of the committed
/// configuration.
/// </summary>
internal sealed class VoterReplicas(
    ConsensusOptions options,
    CallerMembership callers,
    PeerTable peers,
    Rebuild rebuild,
    MembershipChanges membership
) : IReplicaNodes
{
    private IReplicaHandler? _replicaHandler;
    private CachedNodes? _cached;

    /// <inheritdoc/>
    public ReplicaNodes Current
    {
        get
        {
            var committed = callers.Committed;
            var cached = _cached;
            if (cached is null || !ReferenceEquals(cached.Of, committed))
            {
                string[] nodes =
                [
                    .. committed
                        .Configuration.Members.Where(member => member.IsVoter)
                        .Select(member => member.Member.Id),
                ];
                cached = new CachedNodes(
                    committed,
                    new ReplicaNodes(committed.Index, [.. nodes], Array.IndexOf(nodes, options.Self.Id))
                    {
                        Learners =
                        [
                            .. committed
                                .Configuration.Members.Where(member => !member.IsVoter)
                                .Select(member => member.Member.Id),
                        ],
                    }
                );
                _cached = cached;
            }

            return cached.Current;
        }
    }

    /// <inheritdoc/>
    public ulong HistoryId => callers.Current.HistoryIdIn(options.ClusterId);

    /// <inheritdoc/>
    public IReplicaHandler? ReplicaHandler
    {
        set
        {
            membership.Replicas = value;
            Volatile.Write(ref _replicaHandler, value);
        }
    }

    /// <inheritdoc/>
    public long LostUpTo => rebuild.LostUpTo;

    /// <inheritdoc/>
    public IReplicaLink? LinkTo(string id) => peers.Find(id)?.Link;

    public ValueTask<byte[]> HandleReplicaRequestAsync(
        PeerChannel channel,
        ReadOnlyMemory<byte> body,
        CancellationToken token
    ) =>
        Volatile.Read(ref _replicaHandler) is { } handler
            ? handler.RespondAsync(channel, body, token)
            : throw new InvalidDataException("this node does not serve its replicas of leaderless tables yet");

    private sealed record CachedNodes(ConfigurationAt Of, ReplicaNodes Current);
}
