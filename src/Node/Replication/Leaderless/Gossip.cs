using System.Collections.Immutable;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Routing;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Holds the newest <see cref="CopyFacts"/> (the members and the progress of tombstone sweeps), merged from this node's
/// Raft log, its disk and the frames of other replicas. The majorities before and after a change of members overlap. So
/// a node whose log is behind learns of the change from a response, and repeats its request. Thread-safe.
/// </summary>
internal sealed class Gossip(
    LeaderlessOptions options,
    IReplicaNodes nodes,
    TableRouter tables,
    LocalReplicaManager local
)
{
    private readonly Lock _gate = new();
    private volatile Known? _current;
    private volatile Known? _persisted;
    private volatile bool _wasStored;
    private volatile bool _hasReceived;
    private volatile FolderNote? _former;
    private ulong _persistedHistory;

    /// <summary>The newest state.</summary>
    public CopyFacts State => Newest().State;

    /// <summary>The newest state, encoded for a frame.</summary>
    public byte[] Encoded => Newest().Encoded;

    /// <summary>The state and its encoding, read atomically.</summary>
    public (CopyFacts Facts, byte[] Encoded) Current =>
        Newest() is var snapshot ? (snapshot.State, snapshot.Encoded) : default;

    /// <summary>
    /// The folder's metadata, while the history that it names may not be the cluster's; otherwise null. Until
    /// <see cref="Adopt"/>, neither its rows nor its stored state are used.
    /// </summary>
    public FolderNote? FormerHistory => Newest() is not null ? _former : null;

    /// <summary>The current voters and learners.</summary>
    public CopyHolders Membership => State.Members;

    /// <summary>The names of all members, voting or not.</summary>
    public ImmutableArray<string> Members => Newest().Members;

    /// <summary>The replica set of the tables that all voters store.</summary>
    public HolderSet Voters => Newest().Voters;

    /// <summary>Whether the replica existed before this process started.</summary>
    public bool WasStored => Newest() is not null && _wasStored;

    /// <summary>
    /// Whether the replica existed before this process, and no other replica's frame has arrived since the start.
    /// </summary>
    public bool IsUnconfirmed => !_hasReceived && WasStored;

    /// <summary>Whether a record that was read in a generation may be older than a forgotten tombstone.</summary>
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
    public void Receive(CopyFacts received)
    {
        if (!ReferenceEquals(received, State))
        {
            Merge(received);
        }

        _hasReceived = true;
    }

    /// <summary>
    /// Whether this replica has missed deletes for good. A generation becomes the minimum only when every member has it
    /// on disk, so a folder that lacks it may have rows whose tombstones are forgotten. A new folder lacks it too, but
    /// is neither complete nor has it received rows from others.
    /// </summary>
    public bool HasMissedDeletes(CopyFacts received)
    {
        var generation = State.Generation;
        if (received.MinGeneration <= generation || (!_wasStored && generation == 0))
        {
            return false;
        }

        var replica = local.Open();
        return replica.Tables.States.ContainsValue(Completeness.Complete)
            || (!replica.HasNeverMetPeer && replica.Read([], [], 1, 1).Count > 0);
    }

    /// <summary>Accepts the folder as belonging to this history.</summary>
    /// <param name="keepsState">Whether it has tables left, to which its generation applies.</param>
    public void Adopt(bool keepsState)
    {
        lock (_gate)
        {
            var former = _former!;
            if (keepsState)
            {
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
                ExpectReturningRows();
            }

            _former = null;
        }
    }

    /// <summary>Records that the cluster continues without disks that may return.</summary>
    /// <remarks>It waits two generations, because a sweep may already have sent those disks the next one.</remarks>
    public void ExpectReturningRows(params IEnumerable<AcceptedLoss> losses) =>
        Merge(State with { LossUntilGeneration = State.Generation + 2, Losses = [.. losses] });

    /// <summary>Merges a state, keeping the greater of each value.</summary>
    public void Merge(CopyFacts state)
    {
        lock (_gate)
        {
            var merged = (_current?.State ?? LoadStored(state.Members)).Merge(state);
            Invariant.Holds(_current is null || merged.Covers(_current.State), "the facts of a replica only rise");
            if (_current is not null && merged.Members.Configuration != _current.State.Members.Configuration)
            {
                local.Attempts.ResetHorizon();
            }

            if (!ReferenceEquals(merged, _current?.State))
            {
                _current = new Known(merged, merged.Encode());
            }
        }
    }

    /// <summary>Completes when the state is on disk, after every write that was accepted under an older one.</summary>
    public async ValueTask PersistAsync()
    {
        var snapshot = Newest();
        if (_former is not null)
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

    private Known Newest()
    {
        var logged = nodes.Current;
        if (_current is not { } snapshot || logged.Configuration > snapshot.State.Members.Configuration)
        {
            Merge(new CopyFacts(logged));
        }

        return _current!;
    }

    private CopyFacts LoadStored(CopyHolders logged)
    {
        if (FolderNote.Of(local.Open(), options.Node) is not { } metadata)
        {
            return new CopyFacts(logged);
        }

        if (metadata.History != nodes.HistoryId)
        {
            _former = metadata;
            return new CopyFacts(logged);
        }

        Resume();
        return metadata.GossipState;
    }

    /// <summary>
    /// Continues from an earlier process. The folder may know of dropped tables that the log has not delivered yet.
    /// </summary>
    private void Resume()
    {
        _wasStored = true;
        Array.ForEach(local.Open().Dropped, tables.RecordDropped);
    }

    private sealed record Known(CopyFacts State, byte[] Encoded)
    {
        public HolderSet Voters { get; } = HolderSet.Of(State.Members);

        public ImmutableArray<string> Members { get; } = [.. State.Members.Nodes, .. State.Members.Learners];
    }
}
