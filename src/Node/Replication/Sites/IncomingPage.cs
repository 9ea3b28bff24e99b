using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Validates the transactions of one page from another site as they arrive, and collects the changes that this site
/// lacks.
/// </summary>
/// <param name="local">This cluster.</param>
/// <param name="self">This site.</param>
/// <param name="followed">The tables that the link follows.</param>
internal sealed class IncomingPage(LocalSite local, OwnSite self, List<LinkedTable> followed)
{
    /// <summary>The transactions of a page are applied in entries of about this size.</summary>
    private const int MaxBytes = 8 << 20;

    private readonly Dictionary<string, Table> _written = new(StringComparer.Ordinal);
    private readonly Dictionary<string, Table> _tables = followed.ToDictionary(
        static table => table.Local.Name,
        static table => table.Local,
        StringComparer.Ordinal
    );

    /// <summary>The changes to apply.</summary>
    public ChangeChunks Chunks { get; } = new(MaxBytes);

    /// <summary>The tables that they change.</summary>
    public IReadOnlyCollection<Table> WrittenTables => _written.Values;

    /// <summary>How many transactions have arrived.</summary>
    public int TransactionCount { get; private set; }

    /// <summary>
    /// Whether the page touches a table with homes. A write that this site has forwarded to its home may be waiting
    /// until the link's stored position passes it, so the position must be stored even if no row is new.
    /// </summary>
    public bool MayUnblockForwardedWrite { get; private set; }

    /// <summary>Whether the link follows a table, so that its changes are applied.</summary>
    public bool Follows(string table) => _tables.ContainsKey(table);

    /// <summary>
    /// Validates and buffers the next changes of the page. It first renews the local leases of rows that the other site
    /// has expired too early.
    /// </summary>
    public Task AddAsync(ReadOnlyMemory<byte> changes, CancellationToken stop) =>
        SharedLeases.RenewAsync(local, Add(changes), stop);

    /// <returns>The leases that must be renewed before the changes are applied.</returns>
    private HashSet<long> Add(ReadOnlyMemory<byte> changes)
    {
        var now = local.Now;
        var leasesToRenew = new HashSet<long>();
        using var rows = local.Store.Read();
        foreach (var change in IncomingChanges.ParseList(changes))
        {
            if (change.Kind == SiteChangeKind.Commit)
            {
                // A chunk may end only here, so that each transaction is applied atomically.
                Chunks.Add(change);
                Chunks.EndChunkIfFull();
                TransactionCount++;
            }
            else if (_tables.TryGetValue(change.Table, out var table))
            {
                // Only the changes of followed tables get here. Check throws if one is invalid.
                var record = IncomingChanges.Check(change, table, now, rows);
                MayUnblockForwardedWrite |= !table.Definition.Homes.IsEmpty;
                // With two sites no change arrives twice, so the check for duplicates is skipped.
                if (table.Definition.Sites.Length == 2 || IncomingChanges.IsNew(rows, table, change.Kind, record))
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
        // Version 1 of the merge rules (Rules is null) knows neither JustLost nor deadlines.
        var usesLaterRules = self.Rules is not null;
        if (usesLaterRules && change.Kind == SiteChangeKind.Lost)
        {
            // JustLost marks a lost version that came from the other site's log, not from a table copy. The merge skips
            // such a version if the local row has seen it and has since replaced it.
            change = change with
            {
                Kind = SiteChangeKind.JustLost,
            };
        }

        Chunks.Add(rows, change, record);
        _written[table.Name] = table;
        if (usesLaterRules && SharedLeases.FindLeaseExpiredEarly(local, rows, table, record) is > 0 and var lease)
        {
            leasesToRenew.Add(lease);
        }
    }
}
