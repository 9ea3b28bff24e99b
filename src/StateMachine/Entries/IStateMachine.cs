using RaftCluster.StateMachine.Sites;

namespace RaftCluster.StateMachine;

/// <summary>
/// The replicated rows. Consensus applies committed log entries in order, and readers take consistent views. The state
/// depends only on the entries, so all replicas are equal byte for byte.
/// </summary>
public interface IStateMachine : IDisposable
{
    /// <summary>The position of the last applied entry. Safe to read from any thread.</summary>
    AppliedPosition Applied { get; }

    /// <summary>
    /// Which leader made which revisions, up to the last applied entry. Safe to read from any thread.
    /// </summary>
    Timelines Timelines => new([], Applied.Revision);

    /// <summary>The position that is safe on this node's disk: the log must keep every entry after its index.</summary>
    AppliedPosition Persisted { get; }

    /// <summary>
    /// Applies one committed entry. Called by one thread at a time, with increasing indexes (gaps are entries that only
    /// Raft itself uses).
    /// </summary>
    /// <param name="index">The entry's index, above <see cref="Applied"/>'s.</param>
    /// <param name="entry">
    /// The entry as <see cref="EntryCodec"/> encoded it; empty for one that only Raft itself uses.
    /// </param>
    /// <returns>What each transaction of the entry did, in their order.</returns>
    /// <exception cref="InvariantException">The entry is out of order: the process must stop.</exception>
    /// <exception cref="ExpectationException">The entry is malformed: the process must stop.</exception>
    IReadOnlyList<Outcome> Apply(long index, long term, ReadOnlyMemory<byte> entry);

    /// <summary>Notified when leases start and end; may be null. Set it only while no entry is being applied.</summary>
    ILeaseListener? LeaseListener { get; set; }

    /// <summary>
    /// Increases when a table without a leader is defined or dropped, as soon as readers can see that. It is 0 while
    /// there has been no such table since the store was opened. Safe from any thread.
    /// </summary>
    long DefinitionsVersion => 0;

    /// <summary>
    /// A log index after which no token, role or issuer has changed. What was read from them at this index or a later
    /// one is still current. It increases before readers can see the change. Safe from any thread.
    /// </summary>
    long AccessIndex => Applied.Index;

    /// <summary>
    /// Whether the rows lack a change of a token, role or issuer that this node applied before it crashed and lost its
    /// log. They must then identify no caller. Safe from any thread.
    /// </summary>
    bool LacksAccessChanges => false;

    /// <summary>
    /// The log index that a backup must reach to be current. Only checkpoints of leases follow it, which a restore
    /// discards. It increases before readers can see the entry. Safe from any thread.
    /// </summary>
    long BackupIndex => Applied.Index;

    /// <summary>
    /// Called on the applying thread after <see cref="DefinitionsVersion"/> has increased, so it must be quick. May be
    /// null.
    /// </summary>
    Action? DefinitionsChanged
    {
        set { }
    }

    /// <summary>
    /// Called on the applying thread for an entry that drops history, before the entry becomes visible. It receives a
    /// view from before the entry, from which readers of changes can still finish, and must dispose it. May be null.
    /// </summary>
    Action<IRetainedView>? DroppingHistory
    {
        set { }
    }

    /// <summary>
    /// Whether any shared table has rows with a home: one site that alone writes them. Safe from any thread.
    /// </summary>
    bool HasHomes => false;

    /// <summary>How many indexes a write of a table's row must maintain. Safe from any thread.</summary>
    int IndexCountOf(string table) => 0;

    /// <summary>What has changed under an index that is being built; null if that is unknown.</summary>
    Indexes.OutdatedEntries? OutdatedEntriesOf(long index) => null;

    /// <summary>
    /// The last revisions that changed shared rows, table definitions or the links to other sites. Safe from any
    /// thread.
    /// </summary>
    SiteRevisions SiteRevisions =>
        new(Applied.Revision, Applied.Revision, Applied.Revision) { Offers = Applied.Revision };

    /// <summary>How many conflicts the rows of shared tables have. Safe from any thread.</summary>
    ConflictCounts Conflicts => ConflictCounts.None;

    /// <summary>Takes a consistent view of the rows as they are now.</summary>
    IRowReader Read();

    /// <summary>
    /// Writes everything applied to disk; afterwards <see cref="Persisted"/> is at least what <see cref="Applied"/>
    /// was.
    /// </summary>
    void Flush();

    /// <summary>Whether <see cref="Settle"/> has no rows of deleted ranges left to move.</summary>
    bool IsSettled => true;

    /// <summary>
    /// Whether the store is close to delaying all writes, because its compactions are behind. <see cref="Settle"/> and
    /// <see cref="SweepHistory"/> then slow down by themselves. Background work that proposes entries must do so too.
    /// </summary>
    bool HasCompactionDebt => false;

    /// <summary>
    /// Moves some of the rows that a <see cref="Clearing"/> removed into the history. A clearing deletes a whole key
    /// range at once, and leaves that work for later. This does not change what readers see. One thread at a time may
    /// call it, concurrently with all other methods; it delays entries by a few milliseconds at most.
    /// </summary>
    /// <param name="max">The approximate maximum number of rows.</param>
    /// <param name="freeSpace">
    /// The disk space that it may use. If that is not enough for all rows, they stay in place until history is dropped.
    /// </param>
    /// <returns>
    /// The number of rows processed. Less than <paramref name="max"/> means that there is nothing more to do now.
    /// </returns>
    long Settle(long max, long freeSpace, CancellationToken stop) => 0;

    /// <summary>
    /// Rewrites files with many deleted rows, so that scans need not skip them. It also frees the temporary files that
    /// held large responses, once those were sent. One thread at a time may call it, concurrently with all other
    /// methods.
    /// </summary>
    /// <param name="freeSpace">Returns the disk space that it may use temporarily.</param>
    /// <returns>Whether it rewrote files.</returns>
    bool Tidy(Func<long> freeSpace) => false;

    /// <summary>
    /// Removes some of the history that no revision from <see cref="IRowReader.OldestRevision"/> on needs. One thread
    /// at a time may call it, concurrently with all other methods. Open readers are not affected.
    /// </summary>
    /// <param name="max">
    /// The approximate maximum number of versions and changes. A transaction is always processed completely.
    /// </param>
    /// <param name="stop">Cancelled to end early, between two transactions.</param>
    /// <returns>
    /// The number removed. Less than <paramref name="max"/> means that nothing is left, or that the call was
    /// cancelled.
    /// </returns>
    long SweepHistory(long max, CancellationToken stop);

    /// <summary>The approximate number of bytes that are only in memory, and will soon need disk space.</summary>
    long UnflushedBytes => 0;

    /// <summary>
    /// The free disk space that rewriting files needs, because the old files are deleted only after the new ones are
    /// written.
    /// </summary>
    long WorkingSpace => 0;

    /// <summary>
    /// The memory that the indexes, filters and key bounds of the files use outside the cache. Expensive to compute.
    /// </summary>
    long MemoryOfFiles => 0;

    /// <summary>The memory that the guards of all locks take. Safe from any thread.</summary>
    long MemoryOfGuards => 0;

    /// <summary>The store's statistics, for metrics. Safe from any thread.</summary>
    StoreStatistics Statistics => StoreStatistics.None;

    /// <summary>
    /// Sets the disk space that temporary work, such as rewriting files, may use. Work that does not fit is postponed.
    /// Call it again when the free space changes. Safe from any thread.
    /// </summary>
    /// <param name="freeSpace">The available bytes; 0 or less for none.</param>
    void SetAvailableSpace(long freeSpace) { }

    /// <summary>
    /// Reclaims the disk space of removed data. Called after everything below the oldest revision has been swept. One
    /// thread at a time may call it, concurrently with other methods; <see cref="Flush"/>, <see cref="Checkpoint"/> and
    /// <see cref="SwitchTo"/> wait for it.
    /// </summary>
    /// <param name="free">Returns the free disk space. Called before each step that needs space.</param>
    /// <param name="all">
    /// True to reclaim even small amounts, as on a low disk. This also removes the versions that the oldest revision
    /// itself superseded, which are readable only as the previous values of its changes.
    /// </param>
    /// <param name="stop">Cancelled to end early, between two steps.</param>
    /// <returns>False if some of the work was skipped for lack of free space.</returns>
    bool ReclaimSpace(Func<long> free, bool all, CancellationToken stop) => true;

    /// <summary>
    /// Creates a copy of everything applied so far. Safe from any thread, concurrently with all other methods;
    /// checkpoints are created one at a time.
    /// </summary>
    /// <param name="folder">
    /// The new folder, whose parent must exist. The copy may be prepared in a folder of the same name with ".tmp"
    /// appended; one that a crash left behind is overwritten.
    /// </param>
    /// <returns>The position of the copy, which is at least what <see cref="Applied"/> was at the call.</returns>
    /// <exception cref="Storage.StorageException">The copy failed; nothing of it is left.</exception>
    AppliedPosition Checkpoint(string folder);

    /// <summary>
    /// Switches to a copy from another node's <see cref="Checkpoint"/>. New readers see its rows, and open readers keep
    /// their view. Never called while <see cref="Apply"/> runs.
    /// </summary>
    /// <param name="folder">
    /// The copy, which is the store from now on. The folder used before is left as it is.
    /// </param>
    /// <param name="onReleased">
    /// Called once, when the previous folder is no longer in use and may be removed: when its last reader is disposed,
    /// or before this method returns if it has no readers.
    /// </param>
    /// <exception cref="InvariantException">The copy is behind <see cref="Applied"/>; nothing was changed.</exception>
    /// <exception cref="Storage.StorageException">The copy can't be used; nothing was changed.</exception>
    void SwitchTo(string folder, Action? onReleased = null);
}
