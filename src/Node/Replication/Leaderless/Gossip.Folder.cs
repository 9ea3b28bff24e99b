using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>
/// Keeps the gossip state (the members, and the generation that tombstone sweeps raise) in the replica's folder. The
/// state is stored with the id of the cluster's history, which each recovery or restore changes. At its first use, the
/// folder is one of three kinds (<see cref="LoadStored"/>):
/// <list type="bullet">
/// <item>New: the state starts with the members from the Raft log.</item>
/// <item>From an earlier process: its state is used. But the folder may be an old copy, as from a disk snapshot, which
/// only another replica's frame can reveal (<see cref="IsUnconfirmed"/>, <see cref="HasMissedDeletes"/>).</item>
/// <item>From before a recovery or restore: it is not used until <see cref="Adopt"/>.</item>
/// </list>
/// <c>nodes.HistoryId</c> is the current id, from this node's Raft log, and <c>local.Open()</c> returns the replica.
/// <c>Newest()</c> returns the current state with its encoding, as an immutable snapshot that <c>_current</c> holds.
/// </content>
internal sealed partial class Gossip
{
    // What this process has last stored in the folder: the state, and the id of the cluster's history.
    private volatile Snapshot? _persisted;
    private ulong _persistedHistory;

    /// <summary>Whether this process has received another replica's gossip state.</summary>
    private volatile bool _hasReceivedFrame;

    // The values of WasStored and FormerHistory, which the first use of the state sets.
    private volatile bool _wasStored;
    private volatile FolderMetadata? _formerHistory;

    /// <summary>
    /// The folder's metadata while it names another history than the current one, and otherwise null. Some of its
    /// tables may not exist in this history. So until <see cref="Adopt"/>, neither its rows nor its state are used.
    /// </summary>
    public FolderMetadata? FormerHistory
    {
        get
        {
            EnsureLoaded();
            return _formerHistory;
        }
    }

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
    public bool IsUnconfirmed => !_hasReceivedFrame && WasStored;

    /// <summary>
    /// Whether another replica's state proves that this folder was rolled back past a sweep. It may then have rows that
    /// were deleted since, and whose tombstones no replica has any more. <c>FolderGuard</c> asks this for each frame
    /// before <see cref="Receive"/>, which would raise the generation and so hide the rollback.
    /// </summary>
    /// <remarks>
    /// A sweep makes a generation the minimum only after every member has stored it. So if the received minimum is 8
    /// and this folder has generation 7, the folder has lost the 8 that it once stored.
    /// <para>
    /// The exception is a new folder. It starts in generation 0, and stays behind until it has stored a peer's state.
    /// It may even restart before that, and then looks like an old folder. So its contents decide.
    /// </para>
    /// </remarks>
    public bool HasMissedDeletes(GossipState received)
    {
#if CHAOS
        if (
            StateMachine.Mutant.Is(StateMachine.PlacementMutants.TrustOldFolder)
            && local.Open().Tables.States.Values.All(state => state == Completeness.Incomplete)
        )
        {
            return false;
        }
#endif
        var generation = State.Generation;
        if (received.MinGeneration <= generation)
        {
            return false;
        }

        // This process has created the folder, and it is still in its first generation.
        var isCertainlyNew = !_wasStored && generation == 0;
        return !isCertainlyNew && MayHaveOldRows(local.Open());
    }

    /// <summary>
    /// Tells an old folder from a new one by its contents. Either of two signs shows an old one:
    /// <list type="bullet">
    /// <item>It has a complete table. The tables of a new folder are incomplete until it has fetched their rows.</item>
    /// <item>It has rows, and has had contact with another replica. Before the first contact (<c>HasNeverMetPeer</c>),
    /// its only rows are its own new writes, which no sweep can have deleted.</item>
    /// </list>
    /// </summary>
    private static bool MayHaveOldRows(LocalReplica replica) =>
        replica.Tables.States.ContainsValue(Completeness.Complete)
        || (!replica.Identity.HasNeverMetPeer && HasAnyRow(replica));

    /// <summary>
    /// Starts to use the folder of <see cref="FormerHistory"/>, once <c>FolderGuard</c> has dropped the tables that the
    /// current history lacks.
    /// </summary>
    /// <param name="keepsState">
    /// Whether the folder has tables left, so that its stored sweep progress still applies.
    /// </param>
    public void Adopt(bool keepsState)
    {
        lock (_gate)
        {
            if (keepsState)
            {
                AdoptStoredState(_formerHistory!);
            }

            _formerHistory = null;
        }
    }

    /// <summary>Merges the state that <see cref="LoadStored"/> has held back. Called under the lock.</summary>
    private void AdoptStoredState(FolderMetadata former)
    {
        // The history may be the same after all: a node with an empty log learns the id after it has opened the folder.
        var isSameHistory = former.History == nodes.HistoryId;

        // The members of another history don't apply to this cluster, so only its sweep progress is taken over.
        var stored = former.GossipState;
        Merge(isSameHistory ? stored : stored with { Members = Membership });
        ContinueWithStoredFolder();
        if (!isSameHistory)
        {
            // The cluster was recovered without its other disks, which may join later with rows that no replica knows.
            // Announce that to all replicas.
            ExpectReturningRows();
        }
    }

    /// <summary>
    /// Completes when the state is on disk. It queues behind the replica's pending writes, so every write that was
    /// accepted under an older state is on disk too.
    /// </summary>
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
        var hasChanged = !ReferenceEquals(snapshot, _persisted) || history != _persistedHistory;
        if (hasChanged)
        {
            // The callback runs just before the write, so that an older state never replaces a newer one.
            await local
                .Open()
                .StoreMetadataAsync(() => [.. BitConverter.GetBytes(nodes.HistoryId), .. _current!.Encoded]);
            // The node lists its tables outside the folder too, to tell its own folder from one that was copied here.
            local.RecordHistory(history);
            _persisted = snapshot;
            _persistedHistory = history;
        }

        if (IsFirstPeerContactStored(snapshot))
        {
            await local.Open().Identity.RecordPeerMetAsync();
        }
    }

    /// <summary>
    /// Whether a new folder has received its first frame, and the state that includes it is on disk. Only then may the
    /// contact be recorded. Otherwise a crash could leave a folder that has met a peer and is still in generation 0,
    /// which <see cref="HasMissedDeletes"/> takes for a rollback.
    /// </summary>
    private bool IsFirstPeerContactStored(Snapshot stored) =>
        _hasReceivedFrame && local.Open().Identity.HasNeverMetPeer && ReferenceEquals(stored, _current);

    /// <summary>
    /// Completes when the folder has stored the id of its history. Without that id, the folder's rows would outlive a
    /// recovery that has lost their table.
    /// </summary>
    public ValueTask PersistHistoryAsync() =>
        _persisted is not null && _persistedHistory == nodes.HistoryId ? ValueTask.CompletedTask : PersistAsync();

    /// <summary>Reads one row from all keys (empty bounds). The first is returned whatever its size.</summary>
    private static bool HasAnyRow(LocalReplica replica) =>
        replica.Read(from: [], to: [], max: 1, maxBytes: 1).Count > 0;

    /// <summary>
    /// Makes sure that the folder's stored state has been read, which sets the fields that describe the folder.
    /// </summary>
    private void EnsureLoaded() => _ = Newest();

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

        ContinueWithStoredFolder();
        return metadata.GossipState;
    }

    /// <summary>
    /// Continues with a folder from an earlier process. The tables that it knows to be dropped are rejected at once,
    /// because after a restart the log may not show a drop until there is a leader.
    /// </summary>
    private void ContinueWithStoredFolder()
    {
        _wasStored = true;
        Array.ForEach(local.Open().DroppedTables, tables.RecordDropped);
    }
}
