using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Validates the transactions of one page from another site as they arrive, and collects the changes that this site
/// lacks. A large page arrives in pieces. The link passes each to <see cref="AddAsync"/>, and proposes the collected
/// <see cref="Chunks"/> to the local log.
/// </summary>
/// <param name="local">This cluster.</param>
/// <param name="self">This site.</param>
/// <param name="followed">The tables whose initial copy is complete. The changes of others are skipped.</param>
/// <param name="deltas">Expands the page's deltas; null if the link has requested whole rows.</param>
internal sealed class IncomingPage(LocalSite local, OwnSite self, List<LinkedTable> followed, DeltaExpander? deltas)
{
    /// <summary>The transactions of a page are applied in entries of about this size.</summary>
    private const int MaxBytes = 8 << 20;

    private readonly Queue<SiteChange> _pending = new();
    private readonly Dictionary<string, Table> _written = new(StringComparer.Ordinal);
    private readonly Dictionary<string, Table> _tables = followed.ToDictionary(
        static table => table.Local.Name,
        static table => table.Local,
        StringComparer.Ordinal
    );

    /// <summary>The changes to apply, in chunks that each become one log entry.</summary>
    public ChangeChunks Chunks { get; } = new(MaxBytes);

    /// <summary>The tables that they change.</summary>
    public IReadOnlyCollection<Table> WrittenTables => _written.Values;

    /// <summary>
    /// Whether changes have arrived that are not in <see cref="Chunks"/> yet. A short piece with deltas can expand to
    /// more than fits into memory, so the link frees memory, and then calls <see cref="AddAsync"/> without new changes.
    /// </summary>
    public bool HasPending => _pending.Count > 0;

    /// <summary>How many transactions have arrived.</summary>
    public int TransactionCount { get; private set; }

    /// <summary>
    /// Whether the page touches a table with homes. The link must then store its position even if no row is new,
    /// because a write that this site has forwarded to its home waits until the stored position has passed it
    /// (<c>HomeWrite</c>). No row is new if a third site has already delivered that write.
    /// </summary>
    public bool MayUnblockForwardedWrite { get; private set; }

    /// <summary>
    /// Whether this site still applies version 1 of the merge rules, which knows neither <c>JustLost</c> nor deadlines.
    /// </summary>
    private bool UsesFirstRules => self.Rules is null;

    /// <summary>Whether the link follows a table, so that its changes are applied.</summary>
    public bool Follows(string table) => _tables.ContainsKey(table);

    /// <summary>
    /// Validates and buffers the next changes of the page. If one of them expires a row that this site has kept alive,
    /// the row's lease is renewed through the log now, so that the row survives when the change is applied.
    /// </summary>
    public Task AddAsync(ReadOnlyMemory<byte> changes, CancellationToken stop)
    {
        var leasesToRenew = Add(changes);
        return SharedLeases.RenewAsync(local, leasesToRenew, stop);
    }

    /// <returns>The leases that must be renewed before the changes are applied.</returns>
    private HashSet<long> Add(ReadOnlyMemory<byte> changes)
    {
        var now = local.Now;
        var leasesToRenew = new HashSet<long>();
        using var rows = local.Store.Read();
        IncomingChanges.ParseList(changes).ForEach(_pending.Enqueue);
        var growth = 0L;
        while (growth < MaxBytes && _pending.TryDequeue(out var change))
        {
            if (change.Kind == SiteChangeKind.Commit)
            {
                // A commit ends a transaction. A chunk may end only here, so that each one is applied atomically.
                Chunks.Add(change);
                Chunks.EndChunkIfFull();
                TransactionCount++;
            }
            else if (_tables.TryGetValue(change.Table, out var table))
            {
                // Only the changes of followed tables get here.
                var receivedLength = change.Record.Length;
                change = deltas?.Expand(rows, change) ?? change;
                growth += change.Record.Length - receivedLength;
                if (IncomingChanges.IsStoredAlready(rows, table, change))
                {
                    continue;
                }

                // Check throws if a change is invalid, as is a delta that was not requested.
                var record = IncomingChanges.Check(change, table, now, rows);
                MayUnblockForwardedWrite |= !table.Definition.Homes.IsEmpty;

                // With more sites, a change also arrives over the links to the others, and may be here already. With
                // two, this is the only link, so the read of the local row is saved.
                var isOnlyLink = table.Definition.Sites.Length == 2;
                if (isOnlyLink || IncomingChanges.IsNew(rows, table, change.Kind, record))
                {
                    Buffer(rows, table, change, record, leasesToRenew);
                }
            }
        }

        return leasesToRenew;
    }

    private void Buffer(
        IRowReader rows,
        Table table,
        SiteChange change,
        SharedRecord record,
        HashSet<long> leasesToRenew
    )
    {
        Chunks.Add(rows, MarkIfLost(change), record);
        _written[table.Name] = table;

        // The lease of the row, if this change expires it although it was kept alive here; 0 for none.
        var lease = UsesFirstRules ? 0 : SharedLeases.FindLeaseExpiredEarly(local, rows, table, record);
        if (lease > 0)
        {
            leasesToRenew.Add(lease);
        }
    }

    /// <summary>
    /// Marks a lost version (one that a conflict has discarded) as <c>JustLost</c>: it comes from the other site's log,
    /// not from a table copy. <c>RowLosses</c> skips such a version if the local row has already replaced it, so that
    /// one which was dropped here does not return.
    /// </summary>
    private SiteChange MarkIfLost(SiteChange change) =>
        change.Kind == SiteChangeKind.Lost && !UsesFirstRules ? change with { Kind = SiteChangeKind.JustLost } : change;
}
