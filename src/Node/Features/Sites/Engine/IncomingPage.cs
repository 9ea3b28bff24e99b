using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Idempotency;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// The first half of step 5 of <see cref="SiteLink"/>: validates the transactions of one page (a response with another
/// site's changes) as they arrive, and collects the changes that this site lacks. A malformed change must be rejected
/// now, because no node could apply it once it is in the local log. A large page arrives in pieces.
/// <see cref="PageApplier"/> passes each to <see cref="AddAsync"/>, and proposes the collected <see cref="Chunks"/>.
/// </summary>
/// <param name="followed">The tables whose initial copy is complete. The changes of others are skipped.</param>
/// <param name="deltas">Expands the page's deltas; null if the link has requested whole rows.</param>
internal sealed class IncomingPage(LocalSite local, Dictionary<string, Table> followed, DeltaExpander? deltas)
{
    /// <summary>The transactions of a page are applied in entries of about this size.</summary>
    private const int MaxBytes = 8 << 20;

    /// <summary>The changes that have arrived, and are not validated and buffered yet.</summary>
    private readonly Queue<SiteChange> _pending = new();

    private readonly Dictionary<string, Table> _writtenTables = new(StringComparer.Ordinal);

    /// <summary>Whether a change of the current transaction is buffered, and its receipt is not.</summary>
    private bool _takesReceipt;

    /// <summary>The changes to apply, in chunks that are each applied atomically.</summary>
    public ChangeChunks Chunks { get; } = new(MaxBytes);

    /// <summary>The tables that they change.</summary>
    public IReadOnlyCollection<Table> WrittenTables => _writtenTables.Values;

    /// <summary>
    /// Whether changes have arrived that are not in <see cref="Chunks"/> yet. A short piece with deltas can expand to
    /// more than fits into memory, so the link frees memory, and then calls <see cref="AddAsync"/> without new changes.
    /// </summary>
    public bool HasPending => _pending.Count > 0;

    public int TransactionCount { get; private set; }

    /// <summary>
    /// Whether the page touches a table with homes, in which one site writes each row. This site forwards a client's
    /// write to the home, and responds once the link's stored position has passed that write (<c>HomeWrite</c>). So the
    /// position must be stored even if no row is new, as when a third site has delivered the write first.
    /// </summary>
    public bool MayUnblockForwardedWrite { get; private set; }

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
        var leasesToRenew = new HashSet<long>();
        using var rows = local.Store.Read();
        IncomingChanges.ParseList(changes).ForEach(_pending.Enqueue);

        // Deltas grow when they are expanded. Once that has added a chunk's worth of bytes, the rest stays pending.
        var bytesAddedByDeltas = 0L;
        while (bytesAddedByDeltas < MaxBytes && _pending.TryDequeue(out var change))
        {
            if (change.Kind == SiteChangeKind.Commit)
            {
                EndTransaction(change);
            }
            else if (change.Kind == SiteChangeKind.Receipt)
            {
                BufferReceipt(change.Record);
            }
            else if (followed.TryGetValue(change.Table, out var table))
            {
                var expanded = deltas?.Expand(rows, change) ?? change;
                bytesAddedByDeltas += expanded.Record.Length - change.Record.Length;
                BufferIfNew(rows, table, expanded, leasesToRenew);
            }
        }

        return leasesToRenew;
    }

    /// <summary>A chunk may end only with a transaction, so that each transaction is applied atomically.</summary>
    private void EndTransaction(SiteChange commit)
    {
        Chunks.Add(commit);
        Chunks.EndChunkIfFull();
        TransactionCount++;
        _takesReceipt = false;
    }

    private void BufferReceipt(ReadOnlyMemory<byte> receipt)
    {
        if (_takesReceipt)
        {
            var (keepForMs, keepAtMost) = local.OutcomeLimits;
            var record = IncomingChanges.Parse(receipt, bytes => Receipt.ForEntry(bytes.Span, keepForMs, keepAtMost));
            Chunks.Add(new SiteChange(SiteChangeKind.Receipt, Table: "", record));
            _takesReceipt = false;
        }
    }

    /// <summary>Validates a change of a row, and buffers it unless this site is known to have it.</summary>
    private void BufferIfNew(IRowReader rows, Table table, SiteChange change, HashSet<long> leasesToRenew)
    {
        // A shortcut for large rows that are merged by columns, which compares their bytes without decoding them. A
        // table with homes has no such rows, so this never skips setting MayUnblockForwardedWrite.
        if (IncomingChanges.IsStoredAlready(rows, table, change))
        {
            return;
        }

        var record = IncomingChanges.ParseAndValidate(change, table);
        MayUnblockForwardedWrite |= !table.Definition.Homes.IsEmpty;

        // With more than two sites, the change may have arrived over another link already. With two, only an echo or a
        // repeated page has known changes. Merging those again is harmless, so the read of the local row is saved.
        var isOnlyLink = table.Definition.Sites.Length == 2;
        if (isOnlyLink || IncomingChanges.IsNew(rows, table, change.Kind, record))
        {
            Buffer(rows, table, change, record, leasesToRenew);
        }
    }

    private void Buffer(
        IRowReader rows,
        Table table,
        SiteChange change,
        SharedRecord record,
        HashSet<long> leasesToRenew
    )
    {
        Chunks.Add(rows, MarkLostAsFromLog(change), record);
        _writtenTables[table.Name] = table;
        _takesReceipt = true;

        // The lease of the row, if this change expires it although it was kept alive here; 0 for none.
        var lease = EarlyExpiries.FindLeaseExpiredEarly(local, rows, table, record);
        if (lease > 0)
        {
            leasesToRenew.Add(lease);
        }
    }

    /// <summary>
    /// Another site sends each version that a conflict has discarded as <c>Lost</c>, from its log and in a table copy
    /// alike. This page is from its log, and changing the kind to <c>JustLost</c> tells the merge so. The merge then
    /// skips the version if the local row has already replaced it, so that one which was dropped here does not return.
    /// </summary>
    private static SiteChange MarkLostAsFromLog(SiteChange change) =>
        change.Kind == SiteChangeKind.Lost ? change with { Kind = SiteChangeKind.JustLost } : change;
}
