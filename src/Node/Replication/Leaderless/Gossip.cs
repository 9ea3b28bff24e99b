using System.Collections.Immutable;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Routing;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Holds the newest <see cref="GossipState"/> (the members and the progress of tombstone sweeps), merged from this
/// node's Raft log, its disk and the frames of other replicas, and stores it in the replica's folder. The majorities
/// before and after a change of members overlap. So a node whose log is behind learns of the change from a response,
/// and repeats its request. The state of a folder from another history (before a recovery or a restore) is held back
/// until <see cref="Adopt"/>. Thread-safe.
/// </summary>
internal sealed class Gossip(
    LeaderlessOptions options,
    IReplicaNodes nodes,
    TableRouter tables,
    LocalReplicaManager local
)
{
    private readonly Lock _gate = new();
    private volatile Snapshot? _current;
    private volatile Snapshot? _persisted;
    private volatile bool _wasStored;
    private volatile bool _hasReceived;
    private volatile FolderMetadata? _formerHistory;
    private ulong _persistedHistory;

    /// <summary>The newest state.</summary>
    public GossipState State => Newest().State;

    /// <summary>The newest state, encoded for a frame.</summary>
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

    /// <summary>
    /// The folder's metadata, while the history that it names may not be the cluster's; otherwise null. Until
    /// <see cref="Adopt"/>, neither its rows nor its stored state are used.
    /// </summary>
    public FolderMetadata? FormerHistory
    {
        get
        {
            EnsureLoaded();
            return _formerHistory;
        }
    }

    /// <summary>The current voters and learners.</summary>
    public ReplicaNodes Membership => State.Members;

    /// <summary>The names of all members, voting or not.</summary>
    public ImmutableArray<string> Members => Newest().Members;

    /// <summary>The replica set of the tables that all voters store.</summary>
    public ReplicaSet Voters => Newest().Voters;

    /// <summary>Whether the replica existed before this process started.</summary>
    public bool WasStored
    {
        get
        {
            EnsureLoaded();
            return _wasStored;
        }
    }

    /// <summary>
    /// Whether the folder may have been rolled back unnoticed: it existed before this process, and no other replica's
    /// frame has arrived since the start.
    /// </summary>
    public bool IsUnconfirmed => !_hasReceived && WasStored;

    /// <summary>
    /// Whether a record that was read in a sweep generation must be rejected, because it may be older than a forgotten
    /// tombstone.
    /// </summary>
    public bool IsOutdated(long generation)
    {
#if CHAOS
        if (StateMachine.Mutant.Is(StateMachine.Mutant.AcceptFrameFromThePast))
        {
            return false;
        }

#endif
        return generation < (_current ?? Newest()).State.MinGeneration;
    }

    /// <summary>Merges the state from another replica's frame.</summary>
    public void Receive(GossipState received)
    {
        if (!ReferenceEquals(received, State))
        {
            Merge(received);
        }

        _hasReceived = true;
    }

    /// <summary>
    /// Whether another replica's state proves that this folder has missed deletes for good. A sweep makes a generation
    /// the minimum only after every member has stored it. So if the received minimum is above this folder's generation,
    /// the folder has lost what it once stored: it was rolled back. It may then have rows that were deleted since, and
    /// whose tombstones no replica has any more.
    /// </summary>
    public bool HasMissedDeletes(GossipState received)
    {
        var generation = State.Generation;
        if (received.MinGeneration <= generation || (!_wasStored && generation == 0))
        {
            return false;
        }

        // A new folder is also behind that generation, but is harmless. Tell the two apart: only an old folder has a
        // complete table, or has rows and has met another replica. The read fetches one row, to see if there is any.
        var replica = local.Open();
        return replica.Tables.States.ContainsValue(Completeness.Complete)
            || (!replica.HasNeverMetPeer && replica.Read([], [], max: 1, maxBytes: 1).Count > 0);
    }

    /// <summary>Accepts the folder of <see cref="FormerHistory"/> as belonging to the cluster's history.</summary>
    /// <param name="keepsState">
    /// Whether the folder has tables left, so that its stored sweep progress still applies.
    /// </param>
    public void Adopt(bool keepsState)
    {
        lock (_gate)
        {
            var former = _formerHistory!;
            if (keepsState)
            {
                // The members of another history don't apply to this cluster, so only the sweep progress is taken over.
                Merge(
                    former.History == nodes.HistoryId
                        ? former.GossipState
                        : former.GossipState with
                        {
                            Members = Membership,
                        }
                );
                Resume();
            }

            if (keepsState && former.History != nodes.HistoryId)
            {
                // The cluster was recovered without its other disks, which may join later with their rows.
                ExpectReturningRows();
            }

            _formerHistory = null;
        }
    }

    /// <summary>
    /// Records that the cluster continues without some disks, which may return with rows that no replica knows.
    /// </summary>
    /// <remarks>
    /// Rows are expected for two more sweep generations, because a sweep may already have sent those disks the next
    /// one.
    /// </remarks>
    public void ExpectReturningRows(params IEnumerable<AcceptedLoss> losses) =>
        Merge(State with { LossUntilGeneration = State.Generation + 2, Losses = [.. losses] });

    /// <summary>Merges a state, keeping the greater of each value.</summary>
    public void Merge(GossipState state)
    {
        lock (_gate)
        {
            var merged = (_current?.State ?? LoadStored(state.Members)).Merge(state);
            Invariant.Holds(_current is null || merged.Covers(_current.State), "a replica's gossip state only rises");
            if (_current is not null && merged.Members.Configuration != _current.State.Members.Configuration)
            {
                // The members have changed. An earlier attempt of a write may have read replicas that its retry does
                // not reach, so the log of attempts must report those from before this moment as unknown.
                local.Attempts.ResetHorizon();
            }

            if (!ReferenceEquals(merged, _current?.State))
            {
                _current = new Snapshot(merged, merged.Encode());
            }
        }
    }

    /// <summary>Completes when the state is on disk, after every write that was accepted under an older one.</summary>
    public async ValueTask PersistAsync()
    {
        var snapshot = Newest();
        // The stored state of a former history must stay as it is until the folder is adopted.
        if (_formerHistory is not null)
        {
            return;
        }

        // An empty node learns the history's id from the log, which may be after it first stored the state.
        var history = nodes.HistoryId;
        if (!ReferenceEquals(snapshot, _persisted) || history != _persistedHistory)
        {
            await local
                .Open()
                .StoreMetadataAsync(() => [.. BitConverter.GetBytes(nodes.HistoryId), .. _current!.Encoded])
                .ConfigureAwait(false);
            local.RecordHistory(history);
            _persisted = snapshot;
            _persistedHistory = history;
        }

        // The stored state now includes that of another replica, so the folder no longer counts as new.
        if (_hasReceived && local.Open().HasNeverMetPeer && ReferenceEquals(snapshot, _current))
        {
            await local.Open().RecordPeerMetAsync().ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Completes when the folder has stored the id of its history. Without it, its rows would outlive a recovery that
    /// has lost their table.
    /// </summary>
    public ValueTask PersistHistoryAsync() =>
        _persisted is not null && _persistedHistory == nodes.HistoryId ? ValueTask.CompletedTask : PersistAsync();

    /// <summary>
    /// Makes sure that the folder's stored state has been read, which sets the fields that describe the folder.
    /// </summary>
    private void EnsureLoaded() => _ = Newest();

    /// <summary>
    /// Returns the current state, after merging any newer members from the Raft log. The first call also reads the
    /// folder's stored state.
    /// </summary>
    private Snapshot Newest()
    {
        var loggedMembers = nodes.Current;
        if (_current is not { } snapshot || loggedMembers.Configuration > snapshot.State.Members.Configuration)
        {
            Merge(new GossipState(loggedMembers));
        }

        return _current!;
    }

    /// <summary>
    /// Returns the state that the folder has stored. If it has none, or that of another history, the state starts with
    /// the members from the log.
    /// </summary>
    private GossipState LoadStored(ReplicaNodes loggedMembers)
    {
        if (FolderMetadata.Of(local.Open(), options.Node) is not { } metadata)
        {
            return new GossipState(loggedMembers);
        }

        if (metadata.History != nodes.HistoryId)
        {
            _formerHistory = metadata;
            return new GossipState(loggedMembers);
        }

        Resume();
        return metadata.GossipState;
    }

    /// <summary>
    /// Continues with a folder from an earlier process. It may know of dropped tables that the log has not delivered
    /// yet.
    /// </summary>
    private void Resume()
    {
        _wasStored = true;
        Array.ForEach(local.Open().DroppedTables, tables.RecordDropped);
    }

    /// <summary>One state, with the values that are derived from it.</summary>
    private sealed record Snapshot(GossipState State, byte[] Encoded)
    {
        public ReplicaSet Voters { get; } = ReplicaSet.Of(State.Members);

        public ImmutableArray<string> Members { get; } = [.. State.Members.Nodes, .. State.Members.Learners];
    }
}
