using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using RaftCluster.StateMachine.Storage.Rocks;

namespace RaftCluster.StateMachine.Storage;

/// <summary>
/// The rows at one applied position: a reference-counted RocksDB snapshot that all readers of that position share. The
/// applying thread creates one after each entry, so reads take no lock and never wait.
/// </summary>
internal sealed class ReadView
{
    private readonly nint _snapshot;
    private UserCount _users = new();

    /// <summary>Takes the snapshot. The applying thread holds the first reference.</summary>
    public ReadView(
        Database database,
        in AppliedPosition position,
        long floor,
        ClearedRanges cleared,
        ImmutableArray<Timeline>? timelines = null
    )
    {
        // The view holds a reference to the database, which keeps it open until the view is released.
        Invariant.Holds(database.TryEnter(), "a read view requires an open store");
        Database = database;
        Position = position;
        Timelines = new Timelines(timelines ?? [], position.Revision);
        Floor = floor;
        Cleared = cleared;
        _snapshot = database.CreateSnapshot();
        ReadOptions = RocksApi.rocksdb_readoptions_create();
        RocksApi.rocksdb_readoptions_set_snapshot(ReadOptions, _snapshot);
    }

    public Database Database { get; }

    public AppliedPosition Position { get; }

    public Timelines Timelines { get; }

    /// <summary>The oldest revision that can be read.</summary>
    public long Floor { get; }

    /// <summary>
    /// The key ranges that were deleted at once. Their rows stay in <see cref="Family.Rows"/> until they are moved to
    /// the history, so readers must skip them.
    /// </summary>
    public ClearedRanges Cleared { get; }

    /// <summary>The RocksDB read options for this snapshot.</summary>
    public nint ReadOptions { get; }

    /// <summary>The size of the table of leases, once a reader has looked it up. Most writes check it.</summary>
    public StrongBox<TableSize>? SizeOfLeases { get; set; }

    /// <summary>Null until a reader has looked them up.</summary>
    public RevisionGaps? RevisionGaps { get; set; }

    public Cursor OpenCursor(
        Family family,
        ReadOnlySpan<byte> from,
        ReadOnlySpan<byte> to,
        bool fillsCache = true,
        long? maxTombstones = null
    ) => new(Database, family, _snapshot, from, to, fillsCache, maxTombstones);

    /// <summary>Adds a reference; false if the view has been released, because a newer one replaced it.</summary>
    public bool TryEnter() => _users.TryEnter();

    /// <summary>Releases a reference. The last one releases the snapshot.</summary>
    public void Leave()
    {
        if (_users.Leave())
        {
            RocksApi.rocksdb_readoptions_destroy(ReadOptions);
            Database.ReleaseSnapshot(_snapshot);
            Database.Leave();
        }
    }
}
