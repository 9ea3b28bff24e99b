using System.Collections.Immutable;
using RaftCluster.Node.Core.Identity;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// The tables that one of two sites shares with the other, and that the periodic comparison of their rows had to leave
/// out.
/// </summary>
/// <param name="First">
/// The first ones by name. Every replication response repeats them, so only a few are listed.
/// </param>
internal sealed record SkippedTables(int Count, ImmutableArray<SkippedTable> First)
{
    private const int MaxNamed = 10;

    /// <summary>Finds the shared tables that a comparison has left out; null when there is none.</summary>
    public static SkippedTables? Find(LocalSite local, OwnSite self, PageHead head, List<LinkedTable> compared)
    {
        using var rows = local.Store.Read();
        var localTables = local
            .Definitions.SharedWith(rows, head.Site.Name)
            .Select(static table => table.Name)
            .ToHashSet(StringComparer.Ordinal);
        var remoteTables = head.Tables.Select(static table => table.Name).ToHashSet(StringComparer.Ordinal);
        var names = localTables
            .Union(remoteTables)
            .Except(compared.Select(static table => table.Local.Name))
            .Order(StringComparer.Ordinal)
            .ToList();
        return names.Count == 0
            ? null
            : new(names.Count, [.. names.Take(MaxNamed).Select(name => new SkippedTable(name, Why(name)))]);

        string Why(string table) =>
            (localTables.Contains(table), remoteTables.Contains(table)) switch
            {
                (true, true) => "the sites do not agree on its definition",
                (true, false) => $"only {self.Name} shares it",
                _ => $"only {head.Site.Name} shares it",
            };
    }
}

/// <summary>A table that a comparison left out.</summary>
/// <param name="Why">The reason, worded so that it is true at both sites.</param>
internal sealed record SkippedTable(string Table, string Why);
