using System.Text.Json;
using RaftCluster.Shared;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Core.Tables;

/// <summary>One change that ensuring a table makes.</summary>
/// <param name="Kind">A word such as <c>column-added</c>.</param>
/// <param name="Name">The table, column, quota or index.</param>
internal sealed record SchemaChange(string Kind, string Name);

/// <summary>
/// The narrowest definition that accepts the rows of both a table's definition and a wanted one. Settings that have no
/// wider value stay as they are, so that two versions of a service never change one back and forth.
/// </summary>
internal sealed class DefinitionUnion
{
    private readonly TableDefinition _stored;

    /// <param name="stored">The table's definition; null for a new table.</param>
    /// <param name="stated">The JSON of <paramref name="wanted"/>. A member that it omits asks for nothing.</param>
    /// <param name="mayChange">Whether the caller may change tables. If not, only columns can be missing.</param>
    public DefinitionUnion(
        string table,
        TableDefinition? stored,
        TableDefinition wanted,
        JsonElement stated,
        bool mayChange
    )
    {
        Definition = _stored = stored ?? wanted;
        if (stored is null)
        {
            Changes.Add(new("table-created", table));
            return;
        }

        Conflict = CompareKinds(wanted, stated) ?? AddColumns(wanted);
        Definition = Definition with
        {
            MaxRows = Raise("maxRows", stored.MaxRows, wanted.MaxRows, mayChange),
            MaxBytes = Raise("maxBytes", stored.MaxBytes, wanted.MaxBytes, mayChange),
        };
        CompareReplication(wanted);
        if (mayChange && !stored.IsEnsured)
        {
            Changes.Add(new("table-protected", table));
        }
    }

    public TableDefinition Definition { get; private set; }

    /// <summary>The contradiction for which there is no union; null for none.</summary>
    public ValidationError? Conflict { get; }

    public List<SchemaChange> Changes { get; } = [];

    /// <summary>The wanted settings for which the table keeps other values.</summary>
    public List<string> Kept { get; } = [];

    private ValidationError? CompareKinds(TableDefinition wanted, JsonElement stated)
    {
        // A table whose sharing an operator has ended has lost its conflict rule.
        var statesRule = stated.TryGetProperty("conflicts", out _) && (wanted.Sites.IsEmpty || !_stored.Sites.IsEmpty);
        return wanted switch
        {
            { IsFree: false } when _stored.IsFree => Differs("columns", "takes any JSON objects"),
            { Leaderless: not null } when _stored.Leaderless is null => Differs("leaderless", "has a leader"),
            { Sites.IsEmpty: false } when _stored.Leaderless is not null => Differs("sites", "has no leader"),
            _ when stated.TryGetProperty("key", out _) && wanted.Key != _stored.Key => Differs(
                "key",
                "has a different kind of key"
            ),
            _ when statesRule && wanted.Conflicts != _stored.Conflicts => Differs(
                "conflicts",
                $"has the rule {_stored.Conflicts.Name()}"
            ),
            _ => null,
        };
    }

    private static ValidationError Differs(string member, string fact) =>
        new(JsonPaths.Member("", member), $"contradicts the table, which {fact}");

    private ValidationError? AddColumns(TableDefinition wanted)
    {
        if (wanted.IsFree)
        {
            return null;
        }

        var columns = _stored.Columns.ToBuilder();
        foreach (var column in wanted.Columns)
        {
            switch (_stored.Find(column.Name))
            {
                case null when column.MustBeGiven && _stored.FindFormer(column.Name) is not null:
                    // Other programs have written without it since it went, and must be able to go on.
                    columns.Add(column with { Nullable = true });
                    Changes.AddRange([new("column-added", column.Name), new("column-widened", column.Name)]);
                    break;
                case null when column.MustBeGiven:
                    return new(
                        JsonPaths.Member("", column.Name),
                        "is new, and clients that don't know this column could no longer write: make it nullable, "
                            + "or give it a default"
                    );
                case null:
                    columns.Add(column);
                    Changes.Add(new("column-added", column.Name));
                    break;
                case var old
                    when old.Type.Name != column.Type.Name
                        && old.Type != ColumnKind.Any
                        && column.Type != ColumnKind.Any:
                    return Differs(column.Name, $"has it as {old.Type}, not as {column.Type}");
                case var old when column.Merge != ColumnRule.Newest && column.Merge != old.Merge:
                    return Differs(column.Name, $"merges it as {old.Merge.Name()}");
                case var old:
                    columns[_stored.IndexOf(column.Name)] = Widen(old, column);
                    break;
            }
        }

        Definition = _stored with { Columns = columns.ToImmutable() };
        return null;
    }

    private Column Widen(Column old, Column wanted)
    {
        var widened = old with
        {
            Type = wanted.Type == ColumnKind.Any ? ColumnKind.Any : old.Type,
            Nullable = old.Nullable || wanted.Nullable,
        };

        // The wanted default of a plain string may not fit a column that keeps its format.
        var withDefault = widened with
        {
            Default = wanted.Default,
        };
        if (DefinitionReader.ConvertDefault(ref withDefault) is null && old.Default is null)
        {
            widened = withDefault;
        }

        Keep($"{old.Name}.format", widened.Type.Format != wanted.Type.Format);
        Keep($"{old.Name}.default", wanted.Default is not null && !IsSame(widened.Default, withDefault.Default));
        if (widened != old)
        {
            Changes.Add(new("column-widened", old.Name));
        }

        return widened;
    }

    private static bool IsSame(ColumnDefault? one, ColumnDefault? other) =>
        (one, other) is (ColumnDefault.Constant left, ColumnDefault.Constant right)
            ? left.Json.AsSpan().SequenceEqual(right.Json)
            : one == other;

    private long? Raise(string quota, long? stored, long? wanted, bool mayChange)
    {
        if (wanted > stored && mayChange)
        {
            Changes.Add(new("quota-raised", quota));
            return wanted;
        }

        Keep(quota, wanted is not null && wanted != stored);
        return stored;
    }

    private void CompareReplication(TableDefinition wanted)
    {
        Keep("sites", !wanted.Sites.IsEmpty && !wanted.Sites.ToHashSet().SetEquals(_stored.Sites));
        Keep(
            "home",
            wanted.Homes.Any(home => !_stored.Homes.Any(own => (own.Prefix, own.Site) == (home.Prefix, home.Site)))
        );
        Keep("leaderless", wanted.Leaderless is null && _stored.Leaderless is not null);
        if ((_stored.Leaderless, wanted.Leaderless) is ({ } own, { } other))
        {
            Keep("leaderless.n", other.N is not null && other.N != (own.N ?? LeaderlessSettings.All));
            Keep("leaderless.partitions", other.Partitions > 0 && other.Partitions != own.Partitions);
            Keep("leaderless.w", other.W != own.W);
            Keep("leaderless.r", other.R != own.R);
            Keep("leaderless.sloppy", other.Sloppy != own.Sloppy);
            Keep("leaderless.ttl", other.TtlMs != own.TtlMs);
        }
    }

    private void Keep(string setting, bool differs)
    {
        if (differs)
        {
            Kept.Add(setting);
        }
    }
}
