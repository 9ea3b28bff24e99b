using System.Collections.Immutable;
using System.Text.Json;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Shared;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// Reads a table's definition:
/// <code>
/// {"columns":[{"name":"age","type":"number","nullable":true,"default":0}],"key":"given",
///  "maxRows":1000,"maxBytes":1048576}
/// </code>
/// Every member is optional. By default rows are any JSON objects, callers choose the keys, and columns are not
/// nullable and have no default. A default is <c>"now"</c>, <c>"uuid"</c> or a constant. An object whose only member is
/// <c>constant</c> wraps a constant, which may then be one of those two words. For <c>kv</c>, only the quota can be
/// defined.
/// </summary>
/// <remarks>
/// An error's text follows its path and says what is expected, as in "columns is an array". The path "" means the value
/// being read, and the caller puts its own path in front. <c>reader.Parse</c> reads one member with a parser, returns
/// <c>absent</c> if it is missing, and keeps the first error in <c>reader.Fault</c>.
/// </remarks>
internal static class DefinitionReader
{
    private static readonly string[] _notForKv = ["columns", "key", "leaderless", "sites", "conflicts", "home"];

    /// <summary>Parses and validates a caller's definition, which is already known to be strict JSON.</summary>
    /// <param name="table">The table's name, which the definition may repeat.</param>
    /// <returns>The validation error; null if there is none.</returns>
    public static ValidationError? Read(string table, JsonElement json, out TableDefinition definition) =>
        Read(table, new ObjectReader(json, inTextOrder: true), out definition);

    /// <summary>Parses the members that the reader's caller has not taken as its own.</summary>
    public static ValidationError? Read(string table, ObjectReader reader, out TableDefinition definition)
    {
        foreach (var name in _notForKv.Where(name => table == TableNames.KeyValue && reader.Has(name)))
        {
            reader.Fail(
                name,
                "can't be defined for kv, whose rows are bytes of any kind under any keys: "
                    + "only maxRows and maxBytes can"
            );
        }

        // This is no member of a definition either, but it gets a better message than "unknown".
        if (reader.Has("history"))
        {
            const string Detail = "can't be specified for one table: a node's --keep-history applies to all tables";
            reader.Fail("history", new ValidationError("history", Detail, ValidationErrorKind.NotSupported));
        }

        if (reader.Text("name") is { } specified && specified != table)
        {
            reader.Fail("name", $"must match the name in the path, '{table}'");
        }

        // A caller may send back the definition that it has read.
        if (reader.Has(StoredDefinition.Ensured) && !reader.Flag(StoredDefinition.Ensured))
        {
            reader.Fail(StoredDefinition.Ensured, "can't be turned off: to drop or narrow columns, send If-Match");
        }

        // This stays null if it is omitted, because a plain table may not specify even the default rule.
        var conflicts = reader.Parse<ConflictRule?>("conflicts", LeaderlessDefinition.Read, absent: null);

        // Without "columns" the array stays default, which means any JSON object, unlike an empty one.
        var columns = reader.Parse<ImmutableArray<Column>>("columns", ReadColumns, absent: default);
        definition = new TableDefinition(columns, reader.Parse("key", ReadKey, absent: TableKey.Given))
        {
            MaxRows = reader.Parse<long?>("maxRows", ReadLimit, absent: null),
            MaxBytes = reader.Parse<long?>("maxBytes", ReadLimit, absent: null),
            Leaderless = reader.Parse<LeaderlessSettings?>("leaderless", LeaderlessDefinition.Read, absent: null),
            Sites = reader.Parse<ImmutableArray<string>>("sites", SitesDefinition.Read, absent: []),
            Conflicts = conflicts ?? ConflictRule.Newest,
            Homes = reader.Parse<ImmutableArray<TableHome>>("home", HomeDefinition.Read, absent: []),
        };

        // End rejects unknown members. The first error is returned; the checks are about combinations of members.
        reader.End();
        return reader.Fault
            ?? SitesDefinition.Check(definition)
            ?? HomeDefinition.Check(definition)
            ?? MergeDefinition.Check(definition)
            ?? LeaderlessDefinition.Check(definition, conflicts);
    }

    /// <summary>Reads a default. JSON null means no default.</summary>
    public static ColumnDefault? ReadDefault(JsonElement json) =>
        json.ValueKind switch
        {
            JsonValueKind.Null => null,
            JsonValueKind.String when json.ValueEquals("now") => new ColumnDefault.Now(),
            JsonValueKind.String when json.ValueEquals("uuid") => new ColumnDefault.Uuid(),
            JsonValueKind.Object
                when json.GetPropertyCount() == 1 && json.TryGetProperty("constant", out var constant) =>
                new ColumnDefault.Constant(JsonText.Of(constant)),
            _ => new ColumnDefault.Constant(JsonText.Of(json)),
        };

    private static ValidationError? ReadColumns(JsonElement json, out ImmutableArray<Column> columns)
    {
        columns = [];
        if (json.ValueKind != JsonValueKind.Array)
        {
            return new ValidationError("", "must be an array: [{\"name\":\"age\",\"type\":\"number\"}]");
        }

        if (json.GetArrayLength() > TableDefinition.MaxColumns)
        {
            return new ValidationError("", $"has more than {TableDefinition.MaxColumns} columns");
        }

        var read = ImmutableArray.CreateBuilder<Column>(json.GetArrayLength());
        var names = new HashSet<string>(StringComparer.Ordinal);
        foreach (var item in json.EnumerateArray())
        {
            var path = JsonPaths.Item("", read.Count);
            if (ReadColumn(item, out var column) is { } error)
            {
                return error.In(path);
            }

            if (!names.Add(column.Name))
            {
                return new ValidationError(
                    JsonPaths.Member(path, "name"),
                    $"'{column.Name}' is the name of two columns"
                );
            }

            read.Add(column);
        }

        columns = read.MoveToImmutable();
        return null;
    }

    private static ValidationError? ReadColumn(JsonElement json, out Column column)
    {
        var reader = new ObjectReader(json, inTextOrder: true);
        var name = reader.Parse<string?>("name", ReadName, absent: null);
        var type = reader.Parse<ColumnKind?>("type", ReadType, absent: null);
        if (reader.Optional("format") is { ValueKind: not JsonValueKind.Null } format && type is not null)
        {
            type = ColumnKind.Find(type.Name, format.ToString());
            if (type is null)
            {
                var formats = ColumnKind.All.Where(static kind => kind.Format is not null);
                reader.Fail(
                    "format",
                    $"must be {string.Join(", or ", formats.Select(kind => $"{kind} for a {kind.Name}"))}"
                );
            }
        }

        var nullable = reader.Flag("nullable");
        var defaultValue = reader.Optional("default") is { } value ? ReadDefault(value) : null;
        var merge = reader.Parse("merge", MergeDefinition.Read, absent: ColumnRule.Newest);
        reader.End();
        if (name is null || type is null)
        {
            reader.Fail(new ValidationError(name is null ? "name" : "type", "is missing"));
        }

        // ValueInOlderRows is what rows from before the column was added show in it. A caller can't specify that.
        column = new Column(name ?? "", type ?? ColumnKind.Any, nullable, defaultValue, ValueInOlderRows: null)
        {
            Merge = merge,
        };
        return reader.Fault ?? MergeDefinition.Check(column) ?? ConvertDefault(ref column);
    }

    /// <summary>Checks that a column's default has the column's type, and gives it its stored form.</summary>
    public static ValidationError? ConvertDefault(ref Column column)
    {
        var type = column.Type;
        switch (column.Default)
        {
            case ColumnDefault.Constant constant:
                using (var value = JsonDocument.Parse(constant.Json, StrictJson.Options))
                {
                    column = column with { Default = new ColumnDefault.Constant(type.TextOf(value.RootElement)) };
                    return type.Check(value.RootElement) is { } wrong ? new ValidationError("default", wrong) : null;
                }

            case null:
            case ColumnDefault.Now when type == ColumnKind.Time:
                return null;
            default:
                return type == ColumnKind.String || type == ColumnKind.Any
                    ? null
                    : new ValidationError("default", $"generates a string, but the column is of type {type}");
        }
    }

    private static ValidationError? ReadName(JsonElement json, out string? name)
    {
        name = json.ValueKind == JsonValueKind.String ? json.GetString() : null;
        if (name is null)
        {
            return new ValidationError("", "must be a string");
        }

        return Column.CheckName(name) is { } wrong ? new ValidationError("", wrong) : null;
    }

    private static ValidationError? ReadType(JsonElement json, out ColumnKind? type)
    {
        var text = json.ValueKind == JsonValueKind.String ? json.GetString() : null;
        type = ColumnKind.Find(text);
        if (type is not null)
        {
            return null;
        }

        // raftctl and the console call it "time".
        var hint = text is "time" or "date-time"
            ? "; a time is \"type\":\"string\" with \"format\":\"date-time\""
            : NearestName.Hint(text ?? "", ColumnKind.Names);
        return new ValidationError("", $"must be one of {string.Join(", ", ColumnKind.Names)}{hint}");
    }

    private static ValidationError? ReadLimit(JsonElement json, out long? limit)
    {
        limit = WholeNumber.Of(json);
        return json.ValueKind == JsonValueKind.Null || limit >= 0
            ? null
            : new ValidationError("", "must be a non-negative integer, or null for no limit");
    }

    /// <summary>
    /// Reads where keys come from: the caller gives them, or each is the revision that created its row.
    /// </summary>
    private static ValidationError? ReadKey(JsonElement json, out TableKey key)
    {
        var isRevision = json.ValueKind == JsonValueKind.String && json.ValueEquals("revision");
        key = isRevision ? TableKey.Revision : TableKey.Given;
        return isRevision || (json.ValueKind == JsonValueKind.String && json.ValueEquals("given"))
            ? null
            : new ValidationError("", "must be \"given\" or \"revision\"");
    }
}
