using System.Collections.Immutable;
using System.Text.Json;
using RaftCluster.Shared;
using RaftCluster.StateMachine.Json;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// Parses the definitions stored in <c>$tables</c>. Unlike a column in a request, a stored one can have the member
/// <c>earlier</c>: the value that it shows in rows that were written before it was added.
/// </summary>
internal static class StoredDefinition
{
    /// <summary>The member for <see cref="Column.ValueInOlderRows"/>.</summary>
    public const string Earlier = "earlier";

    /// <summary>The member for <see cref="TableDefinition.ChangedDefaults"/>, which no read of a row needs.</summary>
    public const string Changed = "changedDefaults";

    public const string Former = "formerColumns";
    public const string Ensured = "ensured";

    public static TableDefinition Read(ReadOnlyMemory<byte> stored)
    {
        using var document = JsonDocument.Parse(stored, StrictJson.Options);
        var root = document.RootElement;
        // The default array means a table without columns, whose rows are any JSON objects.
        var columns = root.TryGetProperty("columns", out var list)
            ? list.EnumerateArray().Select(ReadColumn).ToImmutableArray()
            : default;
        var key = root.GetProperty("key").ValueEquals("revision") ? TableKey.Revision : TableKey.Given;
        return new TableDefinition(columns, key)
        {
            MaxRows = root.TryGetProperty("maxRows", out var rows) ? rows.GetInt64() : null,
            MaxBytes = root.TryGetProperty("maxBytes", out var bytes) ? bytes.GetInt64() : null,
            // Each "Stored" method parses its own members. This one also reads the conflict rule, of any table.
            Leaderless = LeaderlessDefinition.Stored(root, out var conflicts),
            Conflicts = conflicts,
            Sites = SitesDefinition.Stored(root),
            Sharing = SitesDefinition.StoredSharing(root),
            SharingEnd = SitesDefinition.StoredEnd(root),
            Homes = HomeDefinition.Stored(root),
            ChangedDefaults = root.TryGetProperty(Changed, out var changed)
                ? [.. changed.EnumerateArray().Select(ReadColumn)]
                : [],
            FormerColumns = ReadFormerColumns(root),
            IsEnsured = root.TryGetProperty(Ensured, out _),
        };
    }

    public static Column ReadColumn(string stored)
    {
        using var document = JsonDocument.Parse(stored, StrictJson.Options);
        return ReadColumn(document.RootElement);
    }

    public static ImmutableArray<FormerColumn> ReadFormerColumns(JsonElement definition) =>
        definition.TryGetProperty(Former, out var former) ? [.. former.EnumerateArray().Select(ReadFormer)] : [];

    private static FormerColumn ReadFormer(JsonElement column) =>
        new(
            column.GetProperty("name").GetString()!,
            (ValueKinds)column.GetProperty("values").GetByte(),
            column.GetProperty("omitted").GetBoolean(),
            column.TryGetProperty("nullsUpTo", out var revision) ? revision.GetInt64() : null
        );

    private static Column ReadColumn(JsonElement column)
    {
        // A definition from a site with a later release may have an unknown type. Take the nearest known one instead of
        // failing. RemoteDefinitions then notices that writing the definition gives other JSON than it received.
        var type = ColumnKind.Nearest(
            column.GetProperty("type").GetString(),
            column.TryGetProperty("format", out var format) ? format.GetString() : null
        );
        return new Column(
            column.GetProperty("name").GetString() ?? "",
            type,
            column.GetProperty("nullable").GetBoolean(),
            column.TryGetProperty("default", out var defaultValue) ? DefinitionReader.ReadDefault(defaultValue) : null,
            column.TryGetProperty(Earlier, out var earlier) ? JsonText.Of(earlier) : null
        )
        {
            Merge =
                column.TryGetProperty("merge", out var merge) && ColumnRules.TryParse(merge.GetString(), out var rule)
                    ? rule
                    : ColumnRule.Newest,
        };
    }
}
