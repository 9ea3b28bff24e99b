using System.Collections.Frozen;
using System.Collections.Immutable;
using System.Text;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Routing;

/// <summary>
/// Chooses who serves a table: the leader, or, where the definition says so, the copies themselves. As this node has applied the
/// definitions; asked by each request, so what it knows is read again only when a definition was written. For any thread.
/// </summary>
internal sealed class TableRouter(IStateMachine store)
{
    private Known _known = new(-1, 0, FrozenDictionary<string, Table>.Empty, FrozenDictionary<long, Table>.Empty);
    private ImmutableHashSet<long> _droppedElsewhere = [];

    /// <summary>The tables without a leader.</summary>
    public IReadOnlyCollection<Table> Leaderless => Newest().ByName.Values;

    /// <summary>Those of them whose rows are on some of the members.</summary>
    public IReadOnlyList<Table> Placed => Newest().Placed;

    /// <summary>Those of them of which every voter has all rows.</summary>
    public IReadOnlyList<Table> OfVoters => Newest().OfVoters;

    /// <summary>Finds a table without a leader.</summary>
    /// <param name="name">Its name.</param>
    /// <returns>Null when the leader serves it, or there is none, or only the leader can tell what has its name now.</returns>
    public Table? FindLeaderless(string name) =>
        Newest().ByName.GetValueOrDefault(name) is { } table && !_droppedElsewhere.Contains(table.Created) ? table : null;

    /// <summary>Whether a table without a leader was dropped, as far as this node has applied what was decided.</summary>
    /// <param name="created">The revision that made it.</param>
    public bool IsGone(long created) => Newest() is var known
        && created <= known.Revision
        && !known.ByRevision.ContainsKey(created)
        && (known.Version > 0 || !IsDefined(created));

    /// <summary>Whether this node or another one has applied the drop of the table that a revision made.</summary>
    public bool IsDropped(long created) => _droppedElsewhere.Contains(created) || IsGone(created);

    /// <summary>Notes that another node has applied a table's drop. A drop is final: a new table of that name has another revision.</summary>
    /// <remarks>The notes of drops that this node has applied meanwhile go.</remarks>
    public void NoteDropped(long created) =>
        ImmutableInterlocked.Update(ref _droppedElsewhere, all => all.Except(all.Where(IsGone)).Add(created));

    /// <summary>The store shows its first such table a moment before it raises the version, and others believe a "gone" for good.</summary>
    private bool IsDefined(long created)
    {
        using var rows = store.Read();
        return rows.Range(SystemTables.Tables, KeyRange.All, rows.Position.Revision).Any(row => row.Created == created);
    }

    private Known Newest()
    {
        var known = Volatile.Read(ref _known);
        return known.Version == store.DefinitionsVersion ? known : Read();
    }

    private Known Read()
    {
        // First: what is written after this is read again.
        var version = store.DefinitionsVersion;
        using var rows = store.Read();
        if (version == 0)
        {
            // Of a node that has no such table the others' definitions are not even read.
            return _known = new Known(0, rows.Position.Revision, _known.ByName, _known.ByRevision);
        }

        var tables = rows.Range(SystemTables.Tables, KeyRange.All, rows.Position.Revision)
            .Where(static row => row.Value.Span.IndexOf("\"leaderless\""u8) >= 0)
            .Select(TableOf)
            .Where(table => table.Definition.Leaderless is not null)
            .ToArray();
        var known = new Known(
            version,
            rows.Position.Revision,
            tables.ToFrozenDictionary(table => table.Name, StringComparer.Ordinal),
            tables.ToFrozenDictionary(table => table.Created));
        Volatile.Write(ref _known, known);
        return known;
    }

    private Table TableOf(Row row) =>
        _known.ByRevision.GetValueOrDefault(row.Created) is { } table && table.Revision == row.Revision
            ? table
            : Definitions.Read(Encoding.UTF8.GetString(row.Key.Span), row);

    private sealed record Known(
        long Version, long Revision, FrozenDictionary<string, Table> ByName, FrozenDictionary<long, Table> ByRevision)
    {
        public Table[] Placed { get; } = [.. ByName.Values.Where(table => table.Definition.Leaderless!.Partitions > 0)];

        public Table[] OfVoters { get; } =
            [.. ByName.Values.Where(table => table.Definition.Leaderless!.Partitions == 0)];
    }
}
