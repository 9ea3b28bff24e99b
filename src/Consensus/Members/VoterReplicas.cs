using RaftCluster.Node.Consensus.CatchUp;
using RaftCluster.Node.Consensus.Configurations;
using RaftCluster.Node.Consensus.Raft;

namespace RaftCluster.Node.Consensus.Members;

/// <summary>
/// Tells the tables without a leader which nodes store their replicas: the voters of the committed configuration. It
/// also gives them the links to those nodes, and hands them the requests that arrive from there.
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

    /// <summary>
    /// The voters and the learners. Every request reads this, so it is cached until another configuration is committed.
    /// </summary>
    public ReplicaNodes Current
    {
        get
        {
            var committed = callers.Committed;
            var cached = _cached;
            if (cached is null || !ReferenceEquals(cached.Of, committed))
            {
                cached = new CachedNodes(committed, NodesOf(committed));
                _cached = cached;
            }

            return cached.Current;
        }
    }

    /// <summary>The id of the cluster's history. It comes with the log; a restore or a recovery changes it.</summary>
    public ulong HistoryId => callers.Current.HistoryIdIn(options.ClusterId);

    /// <summary>
    /// The node's tables without a leader, which respond to other replicas; null until they are ready. Membership
    /// changes consult them too.
    /// </summary>
    public IReplicaHandler? ReplicaHandler
    {
        set
        {
            membership.Replicas = value;
            Volatile.Write(ref _replicaHandler, value);
        }
    }

    /// <summary>The revision up to which this node may have lost data that it acknowledged; 0 for none.</summary>
    public long LostUpTo => rebuild.LostUpTo;

    public IReplicaLink? LinkTo(string id) => peers.Find(id)?.Link;

    /// <summary>Passes another replica's request from the peer port to the handler, and returns the response.</summary>
    public ValueTask<byte[]> HandleReplicaRequestAsync(
        PeerChannel channel,
        ReadOnlyMemory<byte> body,
        CancellationToken token
    ) =>
        Volatile.Read(ref _replicaHandler) is { } handler
            ? handler.RespondAsync(channel, body, token)
            : throw new InvalidDataException("this node does not serve its replicas of leaderless tables yet");

    private ReplicaNodes NodesOf(ConfigurationAt committed)
    {
        var members = committed.Configuration.Members;
        string[] voters = [.. members.Where(member => member.IsVoter).Select(member => member.Id)];
        return new ReplicaNodes(committed.Index, [.. voters], LocalIndex: Array.IndexOf(voters, options.Self.Id))
        {
            Learners = [.. members.Where(member => !member.IsVoter && !member.IsReplica).Select(member => member.Id)],
        };
    }

    private sealed record CachedNodes(ConfigurationAt Of, ReplicaNodes Current);
}
