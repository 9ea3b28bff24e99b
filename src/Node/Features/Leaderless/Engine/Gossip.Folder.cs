using RaftCluster.Node.Consensus;

namespace RaftCluster.Node.Features.Leaderless;

/// <content>
/// The class holds the gossip state that replicas exchange: the members, and the progress of the sweeps that remove
/// tombstones. This part stores that state in the replica's folder, and loads it after a start. Without that, a
/// restarted node could accept delayed writes of deleted rows, and could not tell whether its folder is an old copy.
/// <para>
/// The state is stored with the id of the cluster's history. Each recovery or restore of the cluster starts a new
/// history, and <c>nodes.HistoryId</c> is the current id. So <see cref="LoadStored"/> finds one of three cases:
/// </para>
/// <list type="bullet">
/// <item>The folder is new. The state starts with the members from the Raft log.</item>
/// <item>The folder is of the current history, and its state is used.</item>
/// <item>The folder is of a former history. Its state is held back until <see cref="Adopt"/>.</item>
/// </list>
/// In Gossip.cs, <c>_current</c> holds the state and its encoding as one immutable <c>Snapshot</c>. <c>Newest()</c>
/// returns that, and calls <c>LoadStored</c> on first use. <c>local.Open()</c> returns this node's replica.
/// </content>
internal sealed partial class Gossip
{
    // What this process has last stored in the folder: the state, and the id of the cluster's history.
    private volatile Snapshot? _persisted;
    private ulong _persistedHistory;

    // The values of ExistedBeforeStart and FormerHistory, which the first use of the state sets.
    private volatile bool _existedBeforeStart;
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

    public bool ExistedBeforeStart
    {
        get
        {
            EnsureLoaded();
            return _existedBeforeStart;
        }
    }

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
        _existedBeforeStart = true;
        Array.ForEach(local.Open().DroppedTables, tables.RecordDropped);
    }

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
            // A recovery keeps only one node. The others may rejoin later with rows that no replica knows, so tell all
            // replicas to expect that. Where the newest write wins, a delete then leaves a tombstone even if it finds
            // no row.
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

            // Note the history and the folder's tables in a file outside the folder too. By that file, the node later
            // tells its own folder from one that was copied here.
            local.RecordHistory(history);
            _persisted = snapshot;
            _persistedHistory = history;
        }

        // A new folder notes its first contact with another replica, for the check in Gossip.Rollback.cs.
        if (IsFirstPeerContactStored(snapshot))
        {
            await local.Open().Identity.RecordPeerMetAsync();
        }
    }

    /// <summary>
    /// Completes when the folder has stored the id of its history. Requests wait for this before they write a row,
    /// because a folder without the id could not notice a later recovery, and would keep tables that the recovery lost.
    /// </summary>
    public ValueTask PersistHistoryAsync() =>
        _persisted is not null && _persistedHistory == nodes.HistoryId ? ValueTask.CompletedTask : PersistAsync();
}
