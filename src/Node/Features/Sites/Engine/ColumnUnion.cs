using RaftCluster.Node.Core.Tables;
using RaftCluster.Shared;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Features.Sites;

/// <summary>Merges the versions of one column that sites have defined concurrently.</summary>
internal static class ColumnUnion
{
    /// <summary>The narrowest column that accepts the values of all; null if there is none.</summary>
    public static Column? Widest(List<Column> versions)
    {
        if (versions is not [var first, ..])
        {
            return null;
        }

        var type = versions.Exists(static one => one.Type == ColumnKind.Any)
            ? ColumnKind.Any
            : versions.Aggregate((ColumnKind?)first.Type, static (all, one) => WiderType(all, one.Type));
        List<byte[]> inOlderRows = [.. versions.Select(static one => one.ValueInOlderRows).OfType<byte[]>()];

        // Writes to a sum, a set or a map store this value as their common start, so it must be the same at all sites.
        var startsDiffer =
            first.Merge != ColumnRule.Newest && inOlderRows.Exists(one => !one.AsSpan().SequenceEqual(inOlderRows[0]));
        return type is null || startsDiffer || versions.Exists(one => one.Merge != first.Merge)
            ? null
            : first with
            {
                Type = type,
                Nullable = versions.Exists(static one => one.Nullable),
                ValueInOlderRows = inOlderRows.FirstOrDefault(),
            };
    }

    /// <summary>Two formats of one type give the type without a format.</summary>
    public static ColumnKind? WiderType(ColumnKind? one, ColumnKind other) =>
        one == other ? other
        : one == ColumnKind.Any || other == ColumnKind.Any ? ColumnKind.Any
        : one?.Name == other.Name ? ColumnKind.Find(other.Name)
        : null;

    public static ColumnDefault? FirstDefaultThatFits(Column column, List<Column> versions)
    {
        foreach (var version in versions.Where(static one => one.Default is not null))
        {
            var withDefault = column with { Default = version.Default };
            if (DefinitionReader.ConvertDefault(ref withDefault) is null)
            {
                return withDefault.Default;
            }
        }

        return null;
    }
}
