using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Replication.Sites;

/// <summary>
/// Validates the transactions of one page from another site as they arrive, and collects the changes that this site
/// lacks.
/// </summary>
/// <param name="local">This cluster.</param>
/// <param name="own">This site.</param>
/// <param name="followed">The tables that the link follows.</param>
internal sealed class HeardPage(LocalSite local, OwnSite own, List<LinkedTable> followed)
{
    /// <summary>The transactions of a page are applied in entries of about this size.</summary>
    private const int MostBytes = 8 << 20;

    private readonly Dictionary<string, Table> _written = new(StringComparer.Ordinal);
    private readonly Dictionary<string, Table> _tables =
        followed.ToDictionary(static table => table.Here.Name, static table => table.Here, StringComparer.Ordinal);

    /// <summary>The changes to apply.</summary>
    public ChangeParts Parts { get; } = new(MostBytes);

    /// <summary>The tables that they change.</summary>
    public IReadOnlyCollection<Table> Written => _written.Values;

    /// <summary>How many transactions have arrived.</summary>
    public int Transactions { get; private set; }

    /// <summary>
    /// Whether the page touches a table with homes, so that a forwarded write may be waiting for the link's position to
    /// pass it.
    /// </summary>
    public bool IsAwaited { get; private set; }

    /// <summary>Whether the changes of a table are applied.</summary>
    public bool Follows(string table) => _tables.ContainsKey(table);

    /// <summary>Processes the next changes.</summary>
    public Task AddAsync(ReadOnlyMemory<byte> changes, CancellationToken stop) =>
        SharedLeases.RenewAsync(local, Add(changes), stop);

    /// <returns>The leases that must be renewed before the changes are applied.</returns>
    private HashSet<long> Add(ReadOnlyMemory<byte> changes)
    {
        var now = local.Now;
var kept = new HashSet<long>();
        using var rows = local.Store.Read();
        foreach (var change in HeardChanges.ListOf(changes))
        {
            if (change.Kind == SiteChangeKind.Commit)
            {
                Parts.Add(change);
                Parts.MayCut();
                Transactions++;
            }
            else if (_tables.TryGetValue(change.Table, out var table))
            {
                var record = HeardChanges.Check(change, table, now, rows);
                IsAwaited |= !table.Definition.Homes.IsEmpty;
                if (table.Definition.Sites.Length == 2 || HeardChanges.IsNew(rows, table, change.Kind, record))
                {
                    var isJustLost = change.Kind == SiteChangeKind.Lost && own.Rules is not null;
                    Parts.Add(rows, isJustLost ? change with { Kind = SiteChangeKind.JustLost } : change, record);
                    _written[table.Name] = table;
                    if (own.Rules is not null && SharedLeases.EndedEarly(local, rows, table, record) is > 0 and var id)
                    {
                        kept.Add(id);
                    }
                }
            }
        }

        return kept;
    }
}
