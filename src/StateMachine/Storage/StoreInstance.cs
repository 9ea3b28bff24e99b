namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// One open database together with the objects that apply entries to it. A store switches to a new instance when it
/// installs a snapshot from another node. Only the applying thread uses it.
/// </summary>
/// <remarks>
/// An entry takes three steps. <see cref="Application"/> evaluates it, and its changes to rows, table sizes and stored
/// outcomes collect in one write batch. <see cref="Commit"/> writes that batch. <see cref="Clear"/> resets all parts.
/// </remarks>
internal sealed class StoreInstance : IDisposable
{
    private readonly EntryBatch _batch;
    private readonly TableSizes _sizes;
    private readonly RowChanges _changes;
    private readonly OutcomeRecords _outcomes;
    private long _leaderlessChangesAtFlush;
    private bool _hasUnjournaledChanges;

    private StoreInstance(Database database, in AppliedPosition start, long floor)
    {
        Database = database;
        Start = start;
        Access = new AccessJournal(database.Rocks.Directory!);
        SmallFiles = new SmallFiles(database);
        Tombstones = new TombstoneCleanup(database);
        database.Catalog.OnChanged(start.Revision);
        // In stores of format 3 or later, most superseded versions go to the column family Former, which is faster to
        // write than the history.
        database.UsesFormer = StoreFormat.UsesFormer(database);
        _batch = new EntryBatch(database, database.Options.EntryBytes);
        Memory = new EntryMemory(database.Folder, database.Options.EntryBytes);
        var cleared = ClearedRanges.Read(database);
        _sizes = TableSizes.Open(database, _batch, start.Revision, cleared);
        _changes = new RowChanges(database, _batch, Memory, _sizes, floor, cleared, start.Revision);
        Counts = new CountIndex(database, start.Revision);
        _outcomes = new OutcomeRecords(database, _batch, Memory, OutcomeIndex.Own);
        Receipts = new OutcomeRecords(database, _batch, Memory, OutcomeIndex.Receipts);
        Application = new EntryApplication(_changes, _outcomes, Receipts, start.Revision);
        _leaderlessChangesAtFlush = Application.LeaderlessChanges;
    }

    /// <summary>The database. A reader must first take a reference to it.</summary>
    public Database Database { get; }

    /// <summary>The applied position when it was opened.</summary>
    public AppliedPosition Start { get; }

    /// <summary>The oldest revision that can be read.</summary>
    public long Floor => _changes.Floor;

    /// <summary>The ranges that were deleted at once, and whose rows have not yet moved to the history.</summary>
    public ClearedRanges Cleared => _changes.Cleared;

    /// <summary>
    /// The index that counts ranges without a scan. The thread that builds it may use it while it has a read view.
    /// </summary>
    public CountIndex Counts { get; }

    public EntryApplication Application { get; }

    public long BackupIndex => Math.Max(Start.Index, Application.BackupIndex);

    public Sites.SiteRevisions SiteRevisions => Application.SiteRevisionsSince(Start.Revision);

    /// <summary>The memory of the entry that is being applied.</summary>
    public EntryMemory Memory { get; }

    /// <summary>The row changes of the entry that is being applied.</summary>
    public RowChanges Changes => _changes;

    /// <summary>The outcomes stored under idempotency keys.</summary>
    public OutcomeRecords Outcomes => _outcomes;

    /// <summary>The outcomes of requests that other sites received.</summary>
    public OutcomeRecords Receipts { get; }

    public AccessJournal Access { get; }

    public SmallFiles SmallFiles { get; }

    public TombstoneCleanup Tombstones { get; }

    /// <summary>Opens a folder.</summary>
    /// <exception cref="StorageException">
    /// It can't be used, a newer version of this code wrote it, or it is damaged.
    /// </exception>
    public static StoreInstance Open(string folder, RowStoreOptions options, OpenMode mode)
    {
        var database = Database.Open(folder, options, mode);
        try
        {
            EntryJournal.Recover(database);
            if (mode == OpenMode.OpenOrCreate)
            {
                StoreFormat.CheckOrInitialize(database);
            }
            else
            {
                _ = StoreFormat.Check(database);
            }

            return new StoreInstance(database, StoreFormat.ReadPosition(database), StoreFormat.ReadFloor(database));
        }
        catch
        {
            database.Leave();
            throw;
        }
    }

    /// <summary>Takes a view of the database, which must be at this position.</summary>
    public ReadView ViewAt(in AppliedPosition position) => new(Database, position, Floor, Cleared, _changes.Timelines);

    /// <summary>Writes the entry's changes and the new position atomically.</summary>
    public void Commit(in AppliedPosition position)
    {
        Span<byte> record = stackalloc byte[MetaRecords.PositionLength];
        MetaRecords.WritePosition(record, position);
        // Complete adds a part's pending state to the batch. Accept confirms it in memory, once the batch is written.
        _outcomes.Complete();
        Receipts.Complete();
        _sizes.Complete(position.Revision);
        _batch.Put(Family.Meta, MetaRecords.AppliedKey, record);
        var requiredFormat = StoreFormat.Of(_changes.UsesFormer, _changes.HasProgress);
        _batch.Write(requiredFormat);
        _changes.Accept(position.Revision);
        _outcomes.Accept();
        Receipts.Accept();
        _sizes.Accept();
    }

    /// <summary>
    /// Makes a change of a token or of a leaderless table durable, before it becomes visible. After a crash a node
    /// serves some requests without a leader, and could otherwise accept a revoked token, or serve a dropped table.
    /// </summary>
    public void PersistAccessChanges(in AppliedPosition position)
    {
        if (Application.AccessChanges is [_, ..] changes)
        {
            _hasUnjournaledChanges |= !Access.TryRecord(position, changes);
        }

        // Leaderless rows outlive a lost log, so their definitions must be in the rows on disk.
        var needsFlush = _hasUnjournaledChanges || Application.LeaderlessChanges != _leaderlessChangesAtFlush;

        // A flush that hits a full disk is fatal to the store, so in that case leave it to a later entry.
        if (needsFlush && Database.HasSpaceToFlush())
        {
            Database.Flush();
            Access.OnFlushed(position);
            (_hasUnjournaledChanges, _leaderlessChangesAtFlush) = (false, Application.LeaderlessChanges);
        }
    }

    /// <summary>Moves some rows of the oldest cleared range into the history. Called between entries.</summary>
    /// <param name="withVersions">
    /// Whether to keep the rows' last versions readable. Otherwise only tombstones are written.
    /// </param>
    /// <param name="rows">What it has done.</param>
    public void Settle(bool withVersions, long max, out SettledRows rows) =>
        _changes.OnSettled(new Settlement(Database).Step(_changes.Cleared, withVersions, max, out rows));

    /// <summary>Resets the state of the current entry, whether or not it was written.</summary>
    public void Clear()
    {
        _changes.Clear();
        _outcomes.Clear();
        Receipts.Clear();
        _sizes.Clear();
        Memory.Clear();
        _batch.Clear();
    }

    /// <summary>Releases the database, which closes when its last view is released too.</summary>
    public void Dispose()
    {
        _changes.Dispose();
        Memory.Dispose();
        _batch.Dispose();
        Database.Leave();
    }
}
