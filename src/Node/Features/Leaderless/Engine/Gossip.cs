using System.Collections.Immutable;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Routing;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Holds the newest <see cref="GossipState"/> that this node knows: the cluster's members, and the progress of the
/// sweeps that remove tombstones. The state has three sources: this node's Raft log, its replica's folder on disk, and
/// other replicas, which send theirs with every frame (a batch of requests or responses). Thread-safe.
/// </summary>
/// <remarks>
/// Gossiping the members keeps quorums correct on a node whose log is behind. For example, D has become a voter, and A
/// does not know that yet. A writes to a majority of {A, B, C}, learns of D from B's response, and repeats the write
/// with a majority of all four.
/// <para>
/// Each sweep raises a counter, the generation, and later makes that the minimum generation. Replicas reject a record
/// that was read before the minimum. <c>Gossip.Folder.cs</c> loads and stores the state, and <c>Gossip.Rollback.cs</c>
/// detects a folder whose generation is below the minimum, and which is therefore outdated.
/// </para>
/// </remarks>
/// <param name="nodes">The members according to this node's Raft log.</param>
/// <param name="tables">The table definitions, which learn of the drops that the folder has stored.</param>
internal sealed partial class Gossip(
    LeaderlessOptions options,
    IReplicaNodes nodes,
    TableRouter tables,
    LocalReplicaManager local
)
{
    /// <summary>
    /// A disk that the cluster has given up may return with old rows. Its node notices that they are outdated only once
    /// the cluster's minimum generation is above the generation on that disk. That is certain after this many more
    /// generations.
    /// </summary>
    /// <remarks>
    /// For example, a disk is given up while this node is in generation 7. A sweep may already have sent it generation
    /// 8. So only a minimum of 9 is certain to reveal it.
    /// </remarks>
    private const int GenerationsOfLoss = 2;

    private readonly Lock _gate = new();

    /// <summary>Null until the first use. Changed under the lock.</summary>
    private volatile Snapshot? _current;

    public GossipState State => Newest().State;

    public byte[] Encoded => Newest().Encoded;

    /// <summary>The state and its encoding, read atomically.</summary>
    public (GossipState State, byte[] Encoded) Current
    {
        get
        {
            var snapshot = Newest();
            return (snapshot.State, snapshot.Encoded);
        }
    }

    /// <summary>The current voters and learners.</summary>
    public ReplicaNodes Membership => State.Members;

    public ImmutableArray<string> MemberNames => Newest().MemberNames;

    /// <summary>The replica set of the tables that all voters store.</summary>
    public ReplicaSet Voters => Newest().Voters;

    /// <summary>
    /// Whether a record that was read in this generation must be rejected. It may be older than a tombstone that was
    /// removed since, and would then bring the deleted row back.
    /// </summary>
    public bool IsOutdated(long generation)
    {
#if CHAOS
        if (StateMachine.Mutant.Is(StateMachine.Mutant.AcceptFrameFromThePast))
        {
            return false;
        }

#endif
        // The members don't matter here, so Newest is called only to load the state on first use.
        return generation < (_current ?? Newest()).State.MinGeneration;
    }

    /// <summary>Merges the state from another replica's frame, which <c>FolderGuard</c> has checked.</summary>
    public void Receive(GossipState received)
    {
        // Usually a frame has the same state as this node, and FolderGuard then passes this very object. That leaves
        // nothing to merge, and avoids the lock.
        if (!ReferenceEquals(received, State))
        {
            Merge(received);
        }

        // After a start, requests wait for a first frame, because it would reveal that this folder was rolled back.
        _hasReceivedFrame = true;
    }

    /// <summary>
    /// Records that the cluster continues without some disks, which may return with rows that no replica knows. The
    /// <paramref name="losses"/> name such disks, if they are known, and are added to those already listed.
    /// </summary>
    public void ExpectReturningRows(params IEnumerable<AcceptedLoss> losses) =>
        Merge(State with { LossUntilGeneration = State.Generation + GenerationsOfLoss, Losses = [.. losses] });

    /// <summary>Merges a state, keeping the greater of each value.</summary>
    public void Merge(GossipState state)
    {
        lock (_gate)
        {
            // The first merge starts from the state that the folder has stored.
            var merged = (_current?.State ?? LoadStored(state.Members)).Merge(state);
            Invariant.Holds(_current is null || merged.Covers(_current.State), "a replica's gossip state only rises");

            // Configuration is the Raft log index of the list of members, so it changes when they do.
            if (_current is not null && merged.Members.Configuration != _current.State.Members.Configuration)
            {
                // A retried write asks a majority whether its earlier attempt has reached them (AttemptLog). That
                // attempt may have gone to the former members, so this node can no longer rule it out.
                local.Attempts.MarkEarlierAttemptsUnknown();
            }

            // Merge returns the same object if nothing was new, and the encoding then stays valid.
            if (!ReferenceEquals(merged, _current?.State))
            {
                _current = new Snapshot(merged, merged.Encode());
            }
        }
    }

    /// <summary>
    /// Returns the current state, after merging any newer members from the Raft log. The first call also reads the
    /// folder's stored state.
    /// </summary>
    private Snapshot Newest()
    {
        var loggedMembers = nodes.Current;
        // The members with the higher log index are newer.
        if (_current is not { } snapshot || loggedMembers.Configuration > snapshot.State.Members.Configuration)
        {
            Merge(new GossipState(loggedMembers));
        }

        return _current!;
    }

    /// <summary>One state, with the values that are derived from it.</summary>
    private sealed record Snapshot(GossipState State, byte[] Encoded)
    {
        public ReplicaSet Voters { get; } = ReplicaSet.Of(State.Members);

        public ImmutableArray<string> MemberNames { get; } = [.. State.Members.Nodes, .. State.Members.Learners];
    }
}
