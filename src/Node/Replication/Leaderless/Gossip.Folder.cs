using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Replication.Leaderless;

/// <content>The gossip state in the replica's folder: loading it, storing it, and whether to trust it.</content>
internal sealed partial class Gossip
{
    // What this process has last stored in the folder: the state, and the id of the cluster's history.
    private volatile Snapshot? _persisted;
    private ulong _persistedHistory;

    private volatile bool _wasStored;
    private volatile bool _hasReceivedFrame;
    private volatile FolderMetadata? _formerHistory;

    /// <summary>
    /// The folder's metadata, while the folder may be from another history: from before a recovery or a restore, each
    /// of which starts a new one. Otherwise null. Until <see cref="Adopt"/>, neither its rows nor its state are used.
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
    /// Whether another replica's state proves that this folder has missed deletes for good. A sweep makes a generation
    /// the minimum only after every member has stored it. So if the received minimum is above this folder's generation,
    /// the folder has lost what it once stored: it was rolled back. It may then have rows that were deleted since, and
    /// whose tombstones no replica has any more.
    /// </summary>
    public bool HasMissedDeletes(GossipState received)
    {
        var generation = State.Generation;
        if (received.MinGeneration <= generation)
        {
            return false;
        }

        // A new folder is behind that generation too, but has no old rows. One that this process has created, and that
        // knows of no sweep, is certainly new.
        if (!_wasStored && generation == 0)
        {
            return false;
        }

        // Otherwise check its contents: only an old folder has a complete table, or has rows and has met a peer.
        var replica = local.Open();
        return replica.Tables.States.ContainsValue(Completeness.Complete)
            || (!replica.HasNeverMetPeer && HasAnyRow(replica));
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
                // The history may also have turned out to be the same, once this node learned its id from the log.
                var stored = former.GossipState;
                Merge(former.History == nodes.HistoryId ? stored : stored with { Members = Membership });
                Resume();
                if (former.History != nodes.HistoryId)
                {
                    // The cluster was recovered without its other disks, which may join later with their rows.
                    ExpectReturningRows();
                }
            }

            _formerHistory = null;
        }
    }

    /// <summary>Completes when the state is on disk, after every write that was accepted under an older one.</summary>
    public async ValueTask PersistAsync()
    {
        // A snapshot is an immutable state with its encoding, so comparing references shows whether it has changed.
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
        if (_hasReceivedFrame && local.Open().HasNeverMetPeer && ReferenceEquals(snapshot, _current))
        {
            await local.Open().RecordPeerMetAsync().ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Completes when the folder has stored the id of its history. Without that id, the folder's rows would outlive a
    /// recovery that has lost their table.
    /// </summary>
    public ValueTask PersistHistoryAsync() =>
        _persisted is not null && _persistedHistory == nodes.HistoryId ? ValueTask.CompletedTask : PersistAsync();

    private static bool HasAnyRow(LocalReplica replica) => replica.Read([], [], max: 1, maxBytes: 1).Count > 0;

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
}
