using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Text;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Core.Routing;

/// <summary>
/// Knows which tables have no leader, so that a request goes either to the leader or to the table's replicas. It
/// reflects the definitions that this node has applied. Every request consults it, so it caches them until a definition
/// is written. Thread-safe.
/// </summary>
internal sealed class TableRouter(IStateMachine store)
{
    // No store has the version -1, so the first use reads the definitions.
    private CachedTables _cache = new(
        Version: -1,
        Revision: 0,
        FrozenDictionary<string, Table>.Empty,
        FrozenDictionary<long, Table>.Empty
    );

    // The tables whose drop another node has applied, each by the revision that created it.
    private ImmutableHashSet<long> _droppedElsewhere = [];

    public IReadOnlyCollection<Table> Leaderless => Newest().ByName.Values;

    /// <summary>The placed tables, whose rows are each on some of the members.</summary>
    public IReadOnlyList<Table> Placed => Newest().Placed;

    /// <summary>The tables without a leader that every voter has in full.</summary>
    public IReadOnlyList<Table> FullyReplicated => Newest().FullyReplicated;

    /// <summary>Finds a table without a leader.</summary>
    /// <returns>
    /// Null if the table has a leader, does not exist, or was dropped on another node, so that only the leader knows
    /// what the name means now.
    /// </returns>
    public Table? FindLeaderless(string name) =>
        Newest().ByName.GetValueOrDefault(name) is { } table && !_droppedElsewhere.Contains(table.Created)
            ? table
            : null;

    /// <summary>
    /// Whether this node has applied the drop of a table without a leader: it has applied the table's creation, and the
    /// table is not there.
    /// </summary>
    public bool IsGone(long created)
    {
        var cache = Newest();
        if (created > cache.Revision || cache.ByRevision.ContainsKey(created))
        {
            return false;
        }

        // Version 0 means that the store has reported no table without a leader yet. The cache has then read no
        // definitions, so only the rows can tell.
        return cache.Version > 0 || !IsDefined(created);
    }

    /// <summary>Whether this node or another one has applied the drop of the table that a revision created.</summary>
    public bool IsDropped(long created) => _droppedElsewhere.Contains(created) || IsGone(created);

    /// <summary>
    /// Records that another node has applied a table's drop. A drop is final, because a new table of that name has
    /// another revision.
    /// </summary>
    /// <remarks>It also forgets the drops that this node has applied meanwhile.</remarks>
    public void RecordDropped(long created) =>
        ImmutableInterlocked.Update(ref _droppedElsewhere, all => all.Except(all.Where(IsGone)).Add(created));

    /// <summary>
    /// Checks in the rows whether a table exists. When the first table without a leader is created, its row is visible
    /// a moment before the store raises the version of definitions. It must not be reported as dropped then, because
    /// other nodes take that as final.
    /// </summary>
    private bool IsDefined(long created)
    {
        using var rows = store.Read();
        return rows.Range(SystemTables.Tables, KeyRange.All, rows.Position.Revision).Any(row => row.Created == created);
    }

    private CachedTables Newest()
    {
        var cache = Volatile.Read(ref _cache);
        return cache.Version == store.DefinitionsVersion ? cache : Read();
    }

    private CachedTables Read()
    {
        // Read the version first, so that a later write causes another read.
        var version = store.DefinitionsVersion;
        using var rows = store.Read();
        if (version == 0)
        {
            // Version 0 means that there is no table without a leader, so skip reading the definitions.
            return _cache = new CachedTables(Version: 0, rows.Position.Revision, _cache.ByName, _cache.ByRevision);
        }

        // Search the text first, so that the definitions of most other tables need not be parsed.
        var tables = rows.Range(SystemTables.Tables, KeyRange.All, rows.Position.Revision)
            .Where(static row => row.Value.Span.IndexOf("\"leaderless\""u8) >= 0)
            .Select(TableOf)
            .Where(table => table.Definition.Leaderless is not null)
            .ToArray();
        var cache = new CachedTables(
            version,
            rows.Position.Revision,
            tables.ToFrozenDictionary(table => table.Name, StringComparer.Ordinal),
            tables.ToFrozenDictionary(table => table.Created)
        );
        Volatile.Write(ref _cache, cache);
        return cache;
    }

    /// <summary>Parses a definition, unless the cache has it at the same revision.</summary>
    private Table TableOf(Row row) =>
        _cache.ByRevision.GetValueOrDefault(row.Created) is { } table && table.Revision == row.Revision
            ? table
            : Definitions.Read(Encoding.UTF8.GetString(row.Key.Span), row);

    /// <summary>
    /// The tables without a leader at one version of the definitions, and the revision at which they were read.
    /// <c>ByRevision</c> has them by the revision that created them.
    /// </summary>
    private sealed record CachedTables(
        long Version,
        long Revision,
        FrozenDictionary<string, Table> ByName,
        FrozenDictionary<long, Table> ByRevision
    )
    {
        public Table[] Placed { get; } = [.. ByName.Values.Where(table => table.Definition.Leaderless!.Partitions > 0)];

        public Table[] FullyReplicated { get; } =
        [.. ByName.Values.Where(table => table.Definition.Leaderless!.Partitions == 0)];
    }
}
